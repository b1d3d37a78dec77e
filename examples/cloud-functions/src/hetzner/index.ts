// The function is part of the plugin.
export { default, plugin } from "@systole/cloud-hetzner/function";
