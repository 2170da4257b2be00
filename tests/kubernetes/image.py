"""image.py PROJECT FEED OUTPUT TARGETARCH: runs a project's Dockerfile without a container runtime, and writes OUTPUT/image.json.

Each stage is a directory, in which its commands see this machine's programs as a read-only base image. The NuGet cache and configuration start
empty, as in a real build. Two rules are stricter than Docker's: only a stage for $BUILDPLATFORM may run commands, because no emulator is assumed,
and commands after "COPY . ." have no network, because every edit would repeat their downloads.
"""
import fnmatch, json, os, re, shutil, subprocess, sys
from pathlib import Path

project, feed, output = (Path(argument).resolve() for argument in sys.argv[1:4])
arguments = {"TARGETARCH": sys.argv[4]}
BASE_VARIABLES = {  # the variables of Microsoft's images that the service needs
    "scratch": {}, "mcr.microsoft.com/dotnet/sdk:11.0": {},
    "mcr.microsoft.com/dotnet/aspnet:11.0": {"ASPNETCORE_HTTP_PORTS": "8080", "DOTNET_RUNNING_IN_CONTAINER": "true"}}
ignored = (project / ".dockerignore").read_text().split()


def find_ignored(directory, names):
    def is_ignored(path):
        return any(fnmatch.fnmatch(path.name, pattern.removeprefix("**/")) and (pattern.startswith("**/") or path.parent == project) for pattern in ignored)
    return [name for name in names if is_ignored(Path(directory, name))]


def run(stage, line):
    words = ["bwrap", "--die-with-parent", "--unshare-pid", "--bind", stage["root"], "/", "--proc", "/proc", "--dev", "/dev", "--chdir", stage["directory"]]
    words += ["--unshare-net"] * stage["has_source"]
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
        case "FROM", words:
            is_native, name = words[0] == "--platform=$BUILDPLATFORM", words[-1]
            root = output / name.partition(":")[0].rpartition("/")[2]
            root.mkdir(parents=True)
            roots.setdefault(name, root)
            stage = dict(root=str(root), directory="/", user=0, copied=[], is_native=is_native, has_source=False,
                         variables={"PATH": f"{os.environ['DOTNET_ROOT']}:/usr/bin:/bin"} | BASE_VARIABLES[words[1 if is_native else 0]])
        case "ARG", [name]:
            stage["variables"][name] = arguments[name]
        case "WORKDIR", [path]:
            stage["directory"] = path
            os.makedirs(stage["root"] + path, exist_ok=True)
        case "COPY", [".", "."]:
            shutil.copytree(project, stage["root"] + stage["directory"], ignore=find_ignored, dirs_exist_ok=True)
            stage["has_source"] = True
        case "COPY", [*patterns, "./"]:
            for file in (file for pattern in patterns for file in project.glob(pattern) if not find_ignored(project, [file.name])):
                shutil.copy(file, stage["root"] + stage["directory"])
        case "COPY", [origin, *owner, source, target]:
            shutil.copytree(f"{roots[origin.removeprefix('--from=')]}{source}", stage["root"] + target, symlinks=True)
            if owner:
                subprocess.run(["chown", "-R", owner[0].removeprefix("--chown="), stage["root"] + target], check=True)
            stage["copied"].append(target)
        case "ENV", pairs:
            stage["variables"] |= dict(pair.replace("$PATH", stage["variables"]["PATH"]).split("=", 1) for pair in pairs)
        case "USER", [user]:
            stage["user"] = int(user.partition(":")[0])
        case "ENTRYPOINT", _:
            stage["command"] = json.loads(rest)
        case "" | "#" | "EXPOSE", _:
            pass
        case "RUN", _ if stage["is_native"]:
            run(stage, rest)
        case _:
            sys.exit(f"This script cannot run the line: {line}")
(output / "image.json").write_text(json.dumps(stage))
