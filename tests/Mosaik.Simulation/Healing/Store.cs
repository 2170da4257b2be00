using System.Text;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Healing;

/// <summary>The kinds of group, one for each way to catch up.</summary>
internal enum StoreKind
{
    Machine,
    Map,
    Database,
    LogOnlyMachine,
}

/// <summary>A node's replica of a key-value store. <c>GetAsync</c> is a current read. Only a short tail of the log is retained.</summary>
internal sealed record Store(StoreKind Kind, GroupDriver Driver, Func<int, string, Task> SetAsync, Func<int, Task<string?>> GetAsync)
{
    private const int RetainedWrites = 20, ChunkBytes = 64 * 1024;

    public RaftStatus Status => Driver.Status.Current.Core;

    public static Store Open(Network node, StoreKind kind, GroupRole role)
    {
        var others = node.Groups.Drivers;
        switch (kind)
        {
            case StoreKind.Map:
                var sync = new SnapshotSyncOptions { RetainedWrites = RetainedWrites, ChunkSoftLimitBytes = ChunkBytes };
                var map = node.Collections.Map<int, string>("map", new() { Role = role, Sync = sync });
                return Create(async (key, value) => await map.SetAsync(key, value), async key => (await map.GetAsync(key)).Value);
            case StoreKind.Database:
                var rows = node.Collections.Database("database", static schema => new Rows(schema), new() { Role = role }).Values;
                return Create(async (key, value) => await rows.SetAsync(key, value), async key => (await rows.GetAsync(key))?.Value);
            default:
                var machine = kind == StoreKind.Machine ? new SnapshotMachine() : new Machine();
                var group = node.Groups.Join(GroupKey.FromSecret(UniqueId.From(kind.ToString())), machine, new GroupOptions { Role = role });
                return Create(
                    async (key, value) => await group.ExecuteAsync(new Write(key, value), new CallOptions()),
                    async key => (await group.QueryAsync(key, Consistency.Strong)).Result);
        }

        Store Create(Func<int, string, Task> set, Func<int, Task<string?>> get) => new(kind, node.Groups.Drivers.Except(others).Single(), set, get);
    }

    internal sealed record Write(int Key, string Value);

    private sealed class Rows(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, string> Values { get; } = schema.Table<int, string>("values");
    }

    private class Machine : IStateMachine<Write, int, string>
    {
        public UniqueId Signature { get; } = UniqueId.From("key-value store");

        public virtual IStateSync StateSync { get; } = new LogReplaySync(typeof(Machine));

        protected SortedDictionary<int, string> Values { get; } = [];

        public void Apply(Write command, in ApplyContext context) => Values[command.Key] = command.Value;

        public string Query(int query) => Values.GetValueOrDefault(query, "");
    }

    private sealed class SnapshotMachine : Machine, ISnapshotChecksum
    {
        public override IStateSync StateSync { get; } = new SnapshotSync(typeof(SnapshotMachine)) { RetainedCommands = RetainedWrites };

        public IEnumerable<ReadOnlyMemory<byte>> Save() =>
            [.. Values.Select(static pair => (byte[])[.. BitConverter.GetBytes(pair.Key), .. Encoding.UTF8.GetBytes(pair.Value)])];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            Values.Clear();
            foreach (var piece in pieces)
                Values[BitConverter.ToInt32(piece.Span)] = Encoding.UTF8.GetString(piece.Span[sizeof(int)..]);
        }
    }
}
