using System.CommandLine;
using Mosaik.Cli.Folders;
using Mosaik.Groups.Protocol.Journal;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group recover</c>: one member goes on alone, when a majority is gone for good.</summary>
internal static class RecoverCommand
{
    public const string NextSteps =
        "Delete the folder of this group on all other members. Then start this one, and the others after it: they get everything from it.";

    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Does not ask for the id: for scripts." };

    public static Command Create()
    {
        var command = new Command("recover", "Makes a stopped member the only voter of a group whose majority is gone for good. Writes may be lost.")
        {
            GroupCommands.Group, GroupCommands.Data, Yes,
        };
        command.SetAction(static (parsed, cancellation) => GroupCommands.RunAsync("anything was changed", () => RunAsync(parsed, cancellation)));
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var ((node, id), people) = (GroupCommands.Chosen(parsed), parsed.InvocationConfiguration.Error);
        using var held = node.Lock();
        StoredGroup group;
        using (var folder = FrozenFolder.Of(node.PathOf(id)))
            group = GroupCommands.Read(folder, id);
        if (!group.HasRoster)
            throw new ToolException("this group is Available and needs no majority: start any of its members");
        if (group.About.Condition == FolderCondition.OldCopy)
            throw new ToolException("this folder is an old copy: take another member. If there is none, back it up and restore that");
        Recovery.Check(group, node.Peer);
        await people.WriteLineAsync(RisksOf(group, node));
        if (!parsed.GetValue(Yes))
        {
            await people.WriteLineAsync("To go on, type the id of the group:");

            // Reading the console cannot be cancelled.
            var answer = await Task.Run(Console.In.ReadLine, cancellation).WaitAsync(cancellation);
            if (answer is null || !GroupWord.Begins(id, answer.Trim()))
                throw new ToolException(answer is null ? "nobody has answered, and nothing was changed; scripts say --yes" : "that is not its id, and nothing was changed");
        }

        Recovery.GoOnAlone(node, group);
        await parsed.InvocationConfiguration.Output.WriteLineAsync($"group {id:S} goes on from entry {group.Log.Last.Index}, with node {node.Peer} as its only voter");
        await people.WriteLineAsync(NextSteps);
    }

    private static string RisksOf(StoredGroup group, NodeFolder node)
    {
        var last = group.Log.Last;
        string[] unconfirmed = group.Committed < last.Index.Value
            ? [$"- Entries {group.Committed + 1} to {last.Index} are not known to be committed. They will count, even if their callers were told of a failure."]
            : [];
        return string.Join('\n', (string[])
        [
            $"Node {node.Peer:S} becomes the only voter of group {group.Id:S} ({GroupCommands.Shown(group.About.Label)}).",
            $"- Its last entry is {last.Index}, of term {last.Term}. Whatever the others have acknowledged behind it is lost.",
            .. unconfirmed,
            "- Take the member whose TERM is the greatest in 'mosaik group list', and among those the one whose LAST is.",
            "- If a majority of the old voters comes back with its folders, there are two groups.",
        ]);
    }
}
