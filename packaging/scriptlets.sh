# What the Debian package and the RPM do when they are installed and removed. scripts/package-linux.mjs puts this in place of #SCRIPTLETS#.
program=/usr/lib/systole
socket=/run/systole/control.sock
# On Debian the administrator can forbid packages to start and stop services.
control_units=$(command -v deb-systemd-invoke || echo systemctl)

has_systemd() { [ -d /run/systemd/system ]; }

# The daemon continues to run during and after an upgrade, and loads parts of its program when it first needs them. They are set aside before the
# files are replaced.
save_modules() (
	cd "$program"
	rm -rf .former
	mkdir .former
	# A daemon that is older than the last upgrade still needs the files that were kept for it then.
	if [ -S $socket ] && [ $socket -ot former-files ]; then
		xargs -d '\n' cp --link --parents -t .former <former-files || true
	fi
	remove_former_files
	find node_modules/@systole -type f -path '*/dist/bundle/*js' -exec cp --link --parents -t .former {} +
)

# Adds what the former version had and this one lacks, and lists it in former-files.
restore_modules() (
	cd "$program/.former" 2>/dev/null || return 0
	find . -type f ! -name '*.dpkg-*' -printf '%P\n' | while read -r file; do
		[ -e "../$file" ] || { cp --link --parents "$file" .. && echo "$file" >>../former-files; }
	done
	rm -rf "$program/.former"
)

# Plugins of the administrator stay.
remove_former_files() (
	cd "$program" 2>/dev/null || return 0
	[ ! -e former-files ] || xargs -d '\n' rm -f <former-files
	rm -f former-files
	for directory in node_modules runtime; do
		[ ! -d $directory ] || find $directory -depth -type d -empty -delete
	done
)

after_installation() {
	restore_modules
	# Its members may see the status, if systole.yaml says so.
	getent group systole-readers >/dev/null || groupadd --system systole-readers
	# Its members may move groups, if systole.yaml says so. `systole web enable --actions` needs it.
	getent group systole-operators >/dev/null || groupadd --system systole-operators
	has_systemd || return 0
	systemctl daemon-reload || true
	if systemctl --quiet is-active systole-web.service; then $control_units try-restart systole-web.service || true; fi
	if systemctl --quiet is-active systole.service; then
		echo "systole: the daemon still runs the former program. Replace it, without moving its groups: systole restart-daemon"
	fi
}

# The daemon hands its groups to other nodes. It needs the units that order its services until it has ended.
before_removal() {
	has_systemd || return 0
	$control_units stop systole.service systole-web.service systole-witness.service || true
	systemctl --quiet is-active systole.service || systemctl stop 'systole-order-*.service' || true
}

# They are not enabled here: the machine may still be a node, and run them beside the others after its next boot.
name_taken_units() {
	[ -s /var/lib/systole/taken-units ] || return 0
	units=$(tr '\n' ' ' </var/lib/systole/taken-units)
	echo "systole: these units were disabled for the cluster, and stay so. To run them without it: systemctl enable --now ${units% }"
}

after_removal() {
	name_taken_units
	remove_former_files
	rm -rf "$program/.former"
	rmdir "$program" 2>/dev/null || true
	rm -rf /var/cache/systole
	if has_systemd; then systemctl daemon-reload || true; fi
}
