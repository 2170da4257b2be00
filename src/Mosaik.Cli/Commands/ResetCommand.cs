using System.CommandLine;
using Mosaik.Cli.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik reset</c>: deletes the data that a network has stored in the user's machine directories.</summary>
internal static class ResetCommand
{
    private static readonly Argument<string> Name = GroupCommands.CreateNonEmptyArgument("NAME", "The name of the network.");

    public static Command Create()
    {
        var command = new Command(
            "reset", "Deletes the data that a network without a data directory has stored on this machine, with any key. Fails while a process uses it.") { Name };
        command.SetAction(static parseResult =>
        {
            var name = parseResult.GetRequiredValue(Name);
            var directories = new MachineDirectory(MachineDirectory.DefaultLocation, simulatedRoot: null, NetworkId.From(name));
            var paths = directories.List().Select(directories.GetPath).ToList();
            if (directories.Delete() is { } holder)
                throw new ToolException($"{holder} uses the data of '{name}', so nothing was deleted; stop all processes of that network first");
            var output = parseResult.InvocationConfiguration.Output;
            paths.ForEach(path => output.WriteLine($"deleted {path}"));
            if (paths.Count == 0)
                output.WriteLine($"the network '{name}' has no data in the machine directory; a host in Development keeps its data in the project's folder .mosaik");
            return ExitCode.Success;
        });
        return command;
    }
}
