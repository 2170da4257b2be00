"""machine_code.py ROOT TARGETARCH ASSEMBLY...: checks that all machine code in an image is for the target, and that the assemblies are precompiled."""
import struct, sys
from pathlib import Path

ELF_MACHINES = {0x3E: "amd64", 0xB7: "arm64"}
READY_TO_RUN_MACHINES = {0x8664 ^ 0x7B79: "amd64", 0xAA64 ^ 0x7B79: "arm64"}  # the PE machine type, combined with the code for Linux


def read_architecture(path):
    """Returns None for a file without machine code for Linux."""
    data = path.read_bytes()
    if data.startswith(b"\x7fELF"):
        return ELF_MACHINES[struct.unpack_from("<H", data, 18)[0]]
    if data.startswith(b"MZ"):
        return READY_TO_RUN_MACHINES.get(struct.unpack_from("<H", data, struct.unpack_from("<I", data, 0x3C)[0] + 4)[0])
    return None


root, target, assemblies = Path(sys.argv[1]), sys.argv[2], sys.argv[3:]
found = {str(path.relative_to(root)): read_architecture(path) for path in root.rglob("*") if path.is_file()}
if wrong := [f"{name} is for {found[name]}" for name in found if found[name] not in (target, None)] + [f"{name} is not precompiled" for name in assemblies if not found[name]]:
    sys.exit("\n".join(wrong))
