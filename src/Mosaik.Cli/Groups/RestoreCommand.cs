using System.CommandLine;
using Mosaik.Cli.Commands;
using Mosaik.Cli.DataDirectories;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage.Driver;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group restore</c>: restores a backup as the first member of its group.</summary>
internal static class RestoreCommand
{
    private static readonly Argument<string> Source =
        GroupCommands.CreateNonEmptyArgument("FILE", "A backup written by 'mosaik group backup'.");

    public static Command Create()
    {
        var command = new Command(
            "restore",
            "Restores a backup into the data directory of one stopped member. Stop all members first.")
        {
            Source, GroupCommands.DataDirectory,
        };
        NodeOptions.Secret.AddTo(command);
        command.SetAction(static (parseResult, cancellation) =>
            GroupCommands.RunAsync("the group was restored", () => RunAsync(parseResult, cancellation))); // the text follows "interrupted before"
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        var identityKey = NodeOptions.Secret.ReadValue(parseResult) is { } secret ? SecretKey.FromText(secret) : null;
        var path = parseResult.GetRequiredValue(GroupCommands.DataDirectory);
        using var backup = BackupFile.Open(parseResult.GetRequiredValue(Source), cancellation);
        var group = GroupCommands.ReadGroup(backup.Files, backup.Group);
        var node = NodeDirectory.Find(path) ?? InitializeDirectory(path, backup, group, identityKey);
        if (identityKey is not null && identityKey.PeerId != node.Peer)
            throw new ToolException(
                $"'{path}' belongs to node {node.Peer}, but the secret belongs to node {identityKey.PeerId}; "
                + "restore into another directory");
        if (node.Network != backup.Network)
            throw new ToolException(
                $"'{path}' belongs to network {node.Network}, but the backup belongs to network {backup.Network}; "
                + "restore into another directory");
        Recovery.ValidateSoleVoter(group, node.Peer);
        using (node.Lock())
            Recovery.Restore(node, backup, group, cancellation);
        await parseResult.InvocationConfiguration.Output.WriteLineAsync(
            $"restored group {group.Id:S} up to entry {group.Log.Last.Index}, for node {node.Peer}", CancellationToken.None);
        await parseResult.InvocationConfiguration.Error.WriteLineAsync(RecoverCommand.NextSteps, CancellationToken.None);
    }

    /// <summary>Creates a data directory with a node identity, in the same way as a node does when it first starts.</summary>
    private static NodeDirectory InitializeDirectory(string path, BackupFile backup, StoredGroup group, SecretKey? identityKey)
    {
        // An application with a configured identity would reject a directory with a generated key.
        // Safety.Strict lists its voters by id, so a generated identity could not be a voter.
        if (identityKey is null && (backup.NeedsConfiguredIdentityKey || group.Safety is Mosaik.Groups.Safety.StrictProfile))
            throw new ToolException(
                "the members of this group have configured identities; use --secret-file or --secret to give the "
                + $"secret of the node that will use '{path}'");
        if (identityKey is not null)
            Recovery.ValidateSoleVoter(group, identityKey.PeerId);
        NodeDataDirectory.Open(path, new DiskOverrides(), backup.Network, identityKey, RandomSource.Cryptographic, TaskScheduler.Default)?.Dispose();
        return NodeDirectory.Open(path);
    }
}
