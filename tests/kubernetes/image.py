"""image.py PROJECT FEED OUTPUT: runs a project's Dockerfile without a container runtime, and writes OUTPUT/image.json.

Each stage is a directory, in which its commands see this machine's programs as a read-only base image. Lines that start with apt-get are left out,
because they only install .NET. The NuGet cache and configuration start empty, as in a real build.
"""
import fnmatch, json, os, re, shutil, subprocess, sys
from pathlib import Path

project, feed, output = (Path(argument).resolve() for argument in sys.argv[1:])
ignored = (project / ".dockerignore").read_text().split()


def find_ignored(directory, names):
    def is_ignored(path):
        return any(fnmatch.fnmatch(path.name, pattern.removeprefix("**/")) and (pattern.startswith("**/") or path.parent == project) for pattern in ignored)
    return [name for name in names if is_ignored(Path(directory, name))]


def run(stage, line):
    words = ["bwrap", "--die-with-parent", "--unshare-pid", "--bind", stage["root"], "/", "--proc", "/proc", "--dev", "/dev", "--chdir", stage["directory"]]
    for path in "/usr", "/bin", "/lib", "/lib64", "/etc", "/sys", os.environ["DOTNET_ROOT"]:
        words += ["--ro-bind-try", path, path]
    if mount := re.match(r"--mount=from=(\w+),target=(\S+) ", line):
        words, line = words + ["--ro-bind", roots[mount[1]], mount[2]], line[mount.end():]
    Path(stage["root"], "tmp").mkdir(exist_ok=True)
    variables = {name: value for name, value in os.environ.items() if name not in ("NUGET_PACKAGES", "DOTNET_CLI_HOME", "XDG_DATA_HOME")}
    subprocess.run([*words, "sh", "-c", line], check=True, env=variables | stage["variables"] | {"HOME": "/tmp", "TMPDIR": "/tmp"})


roots, stage = {"feed": feed}, None  # as with --build-context feed=FEED
for line in (project / "Dockerfile").read_text().replace("\\\n", "").splitlines():
    instruction, _, rest = line.partition(" ")
    match instruction, rest.split():
        case "FROM", [*_, name]:
            root = output / name.partition(":")[0].replace("/", "-")
            root.mkdir(parents=True)
            roots.setdefault(name, root)
            stage = dict(root=str(root), directory="/", user=0, copied=[], variables={"PATH": f"{os.environ['DOTNET_ROOT']}:/usr/bin:/bin"})
        case "WORKDIR", [path]:
            stage["directory"] = path
            os.makedirs(stage["root"] + path, exist_ok=True)
        case "COPY", [".", "."]:
            shutil.copytree(project, stage["root"] + stage["directory"], ignore=find_ignored, dirs_exist_ok=True)
        case "COPY", [origin, source, target]:
            shutil.copytree(f"{roots[origin.removeprefix('--from=')]}{source}", stage["root"] + target, symlinks=True)
            stage["copied"].append(target)
        case "ENV", pairs:
            stage["variables"] |= dict(pair.replace("$PATH", stage["variables"]["PATH"]).split("=", 1) for pair in pairs)
        case "USER", [user]:
            stage["user"] = int(user.partition(":")[0])
        case "ENTRYPOINT", _:
            stage["command"] = json.loads(rest)
        case ("RUN", ["apt-get", *_]) | ("" | "#" | "EXPOSE", _):
            pass
        case "RUN", _:
            run(stage, rest)
        case _:
            sys.exit(f"This script cannot run the line: {line}")
(output / "image.json").write_text(json.dumps(stage))
