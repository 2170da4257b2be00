using System.CommandLine;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.DataDirectories;
using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group recover</c>: makes one member the only voter after the quorum is permanently lost.</summary>
internal static class RecoverCommand
{
    public const string NextSteps =
        "Next, start this member, followed by the others, which set their files aside and fetch the data from it.";

    public static Command Create()
    {
        var command = new Command(
            "recover",
            "Makes a stopped member the only voter of a group that has permanently lost its quorum. "
            + "Acknowledged writes may be lost.")
        {
            GroupCommands.Group, GroupCommands.DataDirectory, ClusterCommands.Yes,
        };
        command.SetAction(static (parseResult, cancellation) =>
            GroupCommands.RunAsync("anything was changed", () => RunAsync(parseResult, cancellation))); // the text follows "interrupted before"
        return command;
    }

    private static async Task RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        var (node, id) = GroupCommands.ResolveGroup(parseResult);
        var stderr = parseResult.InvocationConfiguration.Error;
        using var directoryLock = node.Lock();
        StoredGroup group;
        using (var directory = node.CaptureGroup(id))
            group = GroupCommands.ReadGroup(directory, id);
        if (!group.HasVoterSet)
            throw new ToolException("this group uses Safety.Available and needs no quorum, so there is nothing to recover; start any of its members");
        if (group.Metadata.Condition == JournalCondition.StaleCopy) // it lacks data that it once reported as durable
            throw new ToolException("this member's data is a stale copy; use another member, or, if there is none, back up this copy and restore the backup");
        Recovery.ValidateSoleVoter(group, node.Peer);
        await stderr.WriteLineAsync(FormatRisks(group, node), CancellationToken.None);
        if (!parseResult.GetValue(ClusterCommands.Yes))
        {
            await stderr.WriteLineAsync("To continue, type the id of the group:", CancellationToken.None);

            // Reading the console cannot be cancelled.
            var confirmation = await Task.Run(Console.In.ReadLine, cancellation).WaitAsync(cancellation);
            if (confirmation is null)
                throw new ToolException("no confirmation was entered, so nothing was changed; use --yes in scripts");
            if (!GroupIdPrefix.Matches(id, confirmation.Trim()))
                throw new ToolException("the input does not match the group's id, so nothing was changed");
        }

        Recovery.MakeSoleVoter(node, group);
        await parseResult.InvocationConfiguration.Output.WriteLineAsync(
            $"recovered group {id:S} at entry {group.Log.Last.Index}, with node {node.Peer} as its only voter", CancellationToken.None);
        await stderr.WriteLineAsync(NextSteps, CancellationToken.None);
    }

    private static string FormatRisks(StoredGroup group, NodeDirectory node)
    {
        var lastEntry = group.Log.Last;
        string[] uncommittedWarning = group.CommitIndex < lastEntry.Index.Value
            ? [$"- Entries {group.CommitIndex + 1} to {lastEntry.Index} are not known to be committed. They will be applied, "
                + "even if their callers received an error."]
            : [];
        return string.Join('\n', (string[])
        [
            $"Node {node.Peer:S} will become the only voter of group {group.Id:S} ({GroupCommands.FormatForDisplay(group.Metadata.Label)}).",
            $"- Its last entry is {lastEntry.Index} (term {lastEntry.Term}). Any later writes that other members acknowledged will be lost.",
            .. uncommittedWarning,
            "- Use the member with the highest TERM in 'mosaik group list'. If several have it, use the one with the highest LAST.",
            "- If a majority of the old voters restarts with its old data, it serves that data until it reaches this member.",
        ]);
    }
}
