# Plug-in for sos: adds this node's part of `systole report`, which masks secrets itself.
from shlex import quote

from sos.report.plugins import DebianPlugin, IndependentPlugin, Plugin, UbuntuPlugin


# On Debian and Ubuntu, sos 4.0 does not load a plug-in that is only independent.
class Systole(Plugin, IndependentPlugin, DebianPlugin, UbuntuPlugin):
    """Journal, logs, status and configuration of this node, without secrets."""

    short_desc = "Systole high-availability cluster"
    plugin_name = "systole"
    profiles = ("cluster",)
    packages = ("systole",)
    commands = ("systole",)

    def setup(self) -> None:
        target = self.get_cmd_output_path(name="report", make=False)
        command = f"systole report --local --directory {quote(target)}"
        since = self.get_option("since")
        if since:
            command += f" --from {since:%Y-%m-%dT%H:%M:%S}"
        elif self.get_option("all_logs"):
            command += " --from 1970-01-02"
        self.get_cmd_output_path(make=True)
        self.add_cmd_output(command, suggest_filename="systole_report")
