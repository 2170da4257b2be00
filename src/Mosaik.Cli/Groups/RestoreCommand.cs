using System.CommandLine;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Folders;
using Mosaik.Groups.Persistence.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group restore</c>: restores a backup as the first member of its group.</summary>
internal static class RestoreCommand
{
    private static readonly Argument<string> Source =
        GroupCommands.NonEmptyArgument("FILE", "A backup written by 'mosaik group backup'.");

    public static Command Create()
    {
        var command = new Command(
            "restore",
            "Restores a backup into the data directory of one stopped member. Remove the group's existing data from "
            + "all members first.")
        {
            Source, GroupCommands.Data,
        };
        NodeOptions.Secret.AddTo(command);
        command.SetAction(static (parsed, cancellation) => GroupCommands.RunAsync("the group was restored", () => RunAsync(parsed, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var given = NodeOptions.Secret.ValueOf(parsed) is { } secret ? SecretKey.FromText(secret) : null;
        var path = parsed.GetRequiredValue(GroupCommands.Data);
        using var backup = BackupFile.Open(parsed.GetRequiredValue(Source), cancellation);
        var group = GroupCommands.Read(backup.Files, backup.Group);
        var node = NodeFolder.Find(path) ?? InitializeDirectory(path, backup, group, given);
        if (given is not null && given.PeerId != node.Peer)
            throw new ToolException(
                $"'{path}' belongs to node {node.Peer}, but the secret belongs to node {given.PeerId}; "
                + "restore into another directory");
        if (node.Network != backup.Network)
            throw new ToolException(
                $"'{path}' belongs to network {node.Network}, but the backup belongs to network {backup.Network}; "
                + "restore into another directory");
        Recovery.Check(group, node.Peer);
        using (node.Lock())
            Recovery.Restore(node, backup, group, cancellation);
        await parsed.InvocationConfiguration.Output.WriteLineAsync(
            $"restored group {group.Id:S} up to entry {group.Log.Last.Index}, for node {node.Peer}");
        await parsed.InvocationConfiguration.Error.WriteLineAsync(RecoverCommand.NextSteps);
    }

    /// <summary>Creates a data directory with a node identity, in the same way as a node does when it first starts.</summary>
    private static NodeFolder InitializeDirectory(string path, BackupFile backup, StoredGroup group, SecretKey? given)
    {
        // An application with a configured identity would reject a directory with a generated key.
        if (given is null && (backup.NeedsSecret || group.Safety is Mosaik.Groups.Safety.StrictProfile))
            throw new ToolException(
                "the members of this group have configured identities; use --secret-file or --secret to give the "
                + $"secret of the node that will use '{path}'");
        if (given is not null)
            Recovery.Check(group, given.PeerId);
        DataFolder.Open(path, new DiskSetup(), backup.Network, given, RandomSource.Cryptographic, TaskScheduler.Default)?.Dispose();
        return NodeFolder.Open(path);
    }
}
