using System.CommandLine;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Databases;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Services.Protocol;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Groups;

/// <summary><c>mosaik group export</c>: rebuilds a collection from its stored snapshot and log, and writes its items as JSON Lines.</summary>
/// <remarks>
/// The group's metadata gives the shape (such as "map of u64, string") and the layout (the schema for converting values to JSON). Maps, sets
/// and the other basic collections are replayed into a <see cref="Replica"/>, as on a running node. Other kinds of groups, such as work
/// queues, provide their own replay callbacks in an <see cref="OfflineReplica"/>.
/// </remarks>
internal static class ExportCommand
{
    /// <summary>Passes a group's snapshot, if it has one, to <paramref name="restore"/>, and each later command to <paramref name="apply"/>.</summary>
    public delegate void ReplaySource(Action<IEnumerable<ReadOnlyMemory<byte>>, LogCursor> restore, Action<ReadOnlySpan<byte>> apply);

    public static Command Create()
    {
        var command = new Command(
            "export", "Writes one member's copy of a collection, work queue or DATABASE/TABLE as JSON Lines, without a network. Safe to use while the node is running.")
        {
            GroupCommands.Group, ItemExport.DestinationArgument, GroupCommands.DataDirectory,
        };
        command.SetAction(static (parseResult, cancellation) =>
            GroupCommands.RunAsync("the export was written", () => Task.Run(() => Run(parseResult, cancellation), cancellation)));
        return command;
    }

    private static void Run(ParseResult parseResult, CancellationToken cancellation)
    {
        var (node, name) = (NodeDirectory.OpenToRead(parseResult.GetRequiredValue(GroupCommands.DataDirectory)), parseResult.GetRequiredValue(GroupCommands.Group));
        var path = TablePath.Parse(name) is { } parsed && node.FindGroups(name) is [] && node.FindGroups(parsed.Database) is not [] ? parsed : null;
        var id = node.ResolveGroup(path?.Database ?? name);
        using var directory = node.CaptureGroup(id); // a frozen, read-only view of the files
        var group = GroupCommands.ReadGroup(directory, id);
        Export(
            parseResult, $"group {id:S}", group.Metadata.Label, group.Metadata.Layout, path?.Table,
            (restore, apply) => Replay(group, restore, apply, cancellation), cancellation);
    }

    /// <summary>Replays a group and writes its items, or the rows of <paramref name="table"/> if the group is a database.</summary>
    public static void Export(ParseResult parseResult, string title, string label, string? layout, string? table, ReplaySource replay, CancellationToken cancellation)
    {
        var shape = ParseShape(GroupDefinition.RemoveCollectionId(label));
        if (table is not null && shape.Kind is not DatabaseKind)
            throw new ToolException($"{title} is a {shape.Kind.Name}, not a database; omit '/{table}'");
        ExportedState state;
        if ((shape.Kind is DatabaseKind ? CreateDatabaseReplica(table ?? "") : shape.Kind.CreateOfflineReplica()) is { } offlineReplica)
        {
            state = RebuildOfflineReplica(replay, offlineReplica, shape.Kind.UsesLeaderTimestamps);
        }
        else if (shape.Kind is CollectionKind kind)
        {
            state = kind.Export(RebuildItems(replay, new Replica(CreateCore(shape), localPeer: default, TimeProvider.System.GetUtcNow, maxRequestAge: TimeSpan.Zero)));
        }
        else
        {
            throw new ToolException($"the directory of a {shape.Kind.Name} cannot be exported; use 'mosaik group backup'");
        }

        if (state.Schema is { } schema)
            (shape, layout) = (ParseShape(schema.Description), schema.Layout);
        var types = layout is null ? null : LayoutRecord.Parse(layout);
        shape.ApplyLayout(types);
        ItemExport.Write(parseResult, shape, types, state.Items.Select(shape.ToRow), state.Count, cancellation);

        CollectionShape ParseShape(string description) => CollectionShape.Parse(description, static name => new RawType(name))
            ?? throw new ToolException($"{title} is a state machine, not a collection; use 'mosaik group backup'");
    }

    private static OfflineReplica CreateDatabaseReplica(string table)
    {
        var core = new TableCore(TableLimits.Default, isDatabase: true);
        var pipeline = LoadThreads.CreatePipeline(TaskScheduler.Default, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        return new(chunks => core.Load(chunks, pipeline), (command, time) => core.Apply(command, term: 0, time), () =>
        {
            var (state, refusal) = TableExport.Create(DatabaseState.From(core.Freeze()), table);
            return state ?? throw new ToolException(refusal);
        });
    }

    private static CollectionCore CreateCore(CollectionShape shape)
    {
        var keyCodec = CanonicalCodec<RawBytes>.Instance;
        // Keys and values stay raw bytes. The value codec serves only compare-and-swap, and is null for values in JSON or a custom format.
        // WireNames lists the collection's type names, with the value type last.
        var valueCodec = JsonTranscoder.IsFormatName(shape.WireNames[^1]) ? null : keyCodec;
        if (shape.Kind == CollectionKind.PriorityQueue)
            throw new ToolException("the stored data of a queue does not include its capacity and order; use 'mosaik queue export' with a running member");
        return shape.Kind.Name switch
        {
            "map" => new MapCore(keyCodec, valueCodec),
            "set" => new SetCore(keyCodec),
            "vec" => new VecCore(),
            "once" => new OnceCore(),
            _ => new RegisterCore(valueCodec),
        };
    }

    public static Tree<StoredItem> RebuildItems(StoredGroup group, Replica replica, CancellationToken cancellation) =>
        RebuildItems((restore, apply) => Replay(group, restore, apply, cancellation), replica);

    private static Tree<StoredItem> RebuildItems(ReplaySource replay, Replica replica)
    {
        replay(
            restore: (chunks, cursor) => new ItemSnapshotStore(replica).Restore(chunks, cursor),
            apply: command => replica.Core.Apply(command.ToArray()));
        return replica.Core.FreezeItems();
    }

    private static ExportedState RebuildOfflineReplica(ReplaySource replay, OfflineReplica replica, bool hasTimestamps)
    {
        // In a group with timestamps, the first snapshot chunk holds the replicated clock, and each command starts with the leader's time.
        // In any other group, the commands are applied with the timestamp 0.
        var clock = new AgreedClock();
        replay((chunks, _) => Load(new(chunks)), hasTimestamps ? ApplyTimestamped : command => replica.Apply(command, 0));
        return replica.Export();

        void Load(Queue<ReadOnlyMemory<byte>> chunks)
        {
            if (hasTimestamps && chunks.TryDequeue(out var time))
                clock.Load(time.Span, now: TimeSpan.Zero);
            replica.Load(chunks);
        }

        void ApplyTimestamped(ReadOnlySpan<byte> command)
        {
            if (!AgreedClock.TryRead(ref command, out var time))
                throw new InvalidDataException("A command lacks its time.");
            clock.Advance(time, now: TimeSpan.Zero);
            replica.Apply(command, clock.Time);
        }
    }

    // Replays the whole log, because the stored commit index may lag behind the acknowledged writes. A backup includes the same entries.
    private static void Replay(
        StoredGroup group, Action<IEnumerable<ReadOnlyMemory<byte>>, LogCursor> restore, Action<ReadOnlySpan<byte>> apply, CancellationToken cancellation)
    {
        try
        {
            var index = new LogIndex(1);
            // A snapshot may hold log entries instead of state. The replay then starts at the first entry.
            if (group.RestoredState.Snapshot is { Header.ContainsLogEntries: false } state)
            {
                restore(state.StateMachineChunks, state.Header.Cursor);
                index = state.Header.Cursor.Index.Next;
            }

            for (; index <= group.Log.Last.Index; index = index.Next)
            {
                cancellation.ThrowIfCancellationRequested();
                var entry = group.Log.TryGet(index, out var logEntry) ? logEntry.Bytes : throw new InvalidDataException($"Entry {index} is missing.");

                // A group with a voter set also logs membership changes, so each of its entries starts with a kind byte.
                if (!group.HasVoterSet)
                    apply(entry.Span);
                else if (entry.Span is [(byte)EntryKind.Command, .. var command])
                    apply(command);
            }
        }
        catch (InvalidDataException error)
        {
            throw new ToolException($"the data of group {group.Id:S} cannot be replayed: {error.Message}");
        }
    }
}
