# scripts/package-linux.mjs lays the files down, and fills in the words between two at signs.
Name: systole
Version: @VERSION@
Release: @RELEASE@
Summary: Keeps addresses and services running when a machine fails
# Node.js and the npm packages have their licenses beside them.
License: Apache-2.0 AND MIT AND ISC AND BSD-3-Clause AND 0BSD
Provides: bundled(nodejs) = @RUNTIME@
Requires: iproute, nftables
Recommends: openssl
Requires(pre): coreutils, findutils
Requires(posttrans): coreutils, findutils, shadow-utils
Requires(postun): coreutils, findutils
Suggests: logrotate, perl-interpreter, resource-agents
# The libraries in the package are for Systole alone, and the only interpreter that it needs is its own.
AutoProv: no
%global __requires_exclude ^/@LIBRARIES@
%global _build_id_links none
%global __os_install_post %{nil}
%global _binary_payload w9.zstdio

%description
Systole runs on two or more machines that watch each other. When one fails,
another takes over its IP addresses and the services behind them.

%pre
#SCRIPTLETS#
if [ "$1" -gt 1 ]; then save_modules; fi

# Only now has rpm removed the files of the former version.
%posttrans
#SCRIPTLETS#
after_installation

%preun
#SCRIPTLETS#
if [ "$1" = 0 ]; then
	before_removal
	systemctl --quiet disable systole.service systole-web.service systole-witness.service 2>/dev/null || true
fi

%postun
#SCRIPTLETS#
if [ "$1" = 0 ]; then after_removal; fi

%files
%config(noreplace) /etc/logrotate.d/systole
/usr/bin/systole
/usr/lib/systole
/usr/libexec/systole
/usr/lib/systemd/system/*
/usr/share/bash-completion/completions/systole
/usr/share/fish/vendor_completions.d/systole.fish
/usr/share/zsh/site-functions/_systole
%doc /usr/share/doc/systole
%doc /usr/share/man/man*/*
