using System.CommandLine;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Folders;
using Mosaik.Cli.Values;
using Mosaik.Collections.Json;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group export</c>: replays the directory of a collection, and writes its items as JSON Lines.</summary>
internal static class ExportCommand
{
    public static Command Create()
    {
        var command = new Command(
            "export", "Writes one member's copy of a collection as JSON Lines, without a network. Safe to use while the node is running.")
        {
            GroupCommands.Group, ItemExport.Target, GroupCommands.Data,
        };
        command.SetAction(static (parsed, cancellation) =>
            GroupCommands.RunAsync("the export was written", () => Task.Run(() => Run(parsed, cancellation), cancellation)));
        return command;
    }

    private static void Run(ParseResult parsed, CancellationToken cancellation)
    {
        var (node, id) = GroupCommands.Chosen(parsed);
        using var folder = FrozenFolder.Of(node.PathOf(id));
        var group = GroupCommands.Read(folder, id);
        var shape = CollectionShape.Parse(GroupFile.DescriptionOf(group.About.Label), static name => new RawType(name))
            ?? throw new ToolException($"group {id:S} is a state machine, not a collection; use 'mosaik group backup'");
        shape.Describe(group.About.Layout is { } layout ? LayoutRecord.Parse(layout) : null);
        var items = Replay(group, new Replica(RulesOf(shape), node.Peer, TimeProvider.System.GetUtcNow, TimeSpan.Zero), cancellation);
        var fields = shape.Kind == CollectionKind.Vec ? ["element"] : shape.Roles;
        var rows = items.Select(item => new TextRow([.. shape.Types.Cast<RawType>().Select((type, i) => type.Show(fields[i], new(item.Part(i).ToArray())))]));
        ItemExport.Write(parsed, rows, items.Count, cancellation);
    }

    private static CollectionCore RulesOf(CollectionShape shape)
    {
        var keys = ValueForm<RawBytes>.Instance;
        var compared = JsonForm.IsFormat(shape.WireNames[^1]) ? null : keys;
        return shape.Kind == CollectionKind.Map ? new MapCore(keys, compared)
            : shape.Kind == CollectionKind.Set ? new SetCore(keys)
            : shape.Kind == CollectionKind.Vec ? new VecCore()
            : shape.Kind == CollectionKind.Once ? new OnceCore()
            : shape.Kind != CollectionKind.PriorityQueue ? new RegisterCore(compared)
            : throw new ToolException("the directory of a queue does not record its capacity and order; use 'mosaik queue export' with a running member");
    }

    // All entries count, as in a backup: the committed index on the disk may be behind the writes that were acknowledged.
    private static List<StoredItem> Replay(StoredGroup group, Replica replica, CancellationToken cancellation)
    {
        try
        {
            var index = new LogIndex(1);
            if (group.Restored.State is { Header.IsEntries: false } state)
            {
                new ItemSnapshotStore(replica).Restore(state.Header.ConfigIndex.IsZero ? state.Pieces : [.. state.Pieces.Skip(1)], state.Header.Cursor);
                index = state.Header.Cursor.Index.Next;
            }

            for (; index <= group.Log.Last.Index; index = index.Next)
            {
                cancellation.ThrowIfCancellationRequested();
                var entry = group.Log.TryGet(index, out var found) ? found.Bytes : throw new InvalidDataException($"Entry {index} is missing.");
                if (!group.HasRoster || entry.Span is [(byte)EntryKind.Command, ..])
                    replica.Core.Apply(entry[(group.HasRoster ? 1 : 0)..].ToArray());
            }
        }
        catch (InvalidDataException error)
        {
            throw new ToolException($"the data of group {group.Id:S} cannot be replayed: {error.Message}");
        }

        var items = replica.Core.FreezeItems();
        return [.. items.Range(0, items.Count)];
    }
}
