using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments;

/// <summary>A <see cref="Store"/> as one process has opened it, with default options: its safety comes from <c>Replicas</c>.</summary>
internal abstract class StoreReplica(Pod pod, Store store) : IAsyncDisposable
{
    public Store Store => store;

    /// <summary>The number of writes that were acknowledged before this process started.</summary>
    public int AcknowledgedAtStart { get; } = store.Acknowledged;

    /// <summary>How many of the acknowledged writes the oracle has found on this replica.</summary>
    public int Verified { get; set; }

    public abstract GroupId GroupId { get; }

    public UniqueId? History => pod.Network?.Groups.Find(GroupId)?.Status.Current.Core.History?.Id;

    public abstract bool IsOnline { get; }

    public abstract IReadOnlyList<GroupMember> Voters { get; }

    public static StoreReplica Open(NodeWorld world, Pod pod, Network network, Store store) =>
        store.Kind == StoreKind.Map ? new MapReplica(pod, network, store) : new MachineReplica(world, pod, network, store);

    public abstract bool Contains(int write);

    /// <summary>Writes a number, and returns its log index or revision.</summary>
    public abstract Task<ulong> WriteAsync(int write);

    public abstract Task ReadCurrentAsync();

    public abstract ValueTask DisposeAsync();

    public override string ToString() => $"{pod.Name}/{store}";

    private sealed class MapReplica(Pod pod, Network network, Store store) : StoreReplica(pod, store)
    {
        private readonly Map<int, int> _map = network.Collections.Map<int, int>(store.Name);

        public override GroupId GroupId => _map.GroupId;

        public override bool IsOnline => _map.When.Online().IsMet;

        public override IReadOnlyList<GroupMember> Voters => network.Groups.Find(GroupId)?.Status.Current.Voters ?? [];

        public override bool Contains(int write) => _map.ContainsKey(write);

        public override async Task<ulong> WriteAsync(int write) => (await _map.SetAsync(write, write)).Value;

        public override async Task ReadCurrentAsync() => await _map.GetAsync(0);

        public override ValueTask DisposeAsync() => _map.DisposeAsync();
    }

    private sealed class MachineReplica : StoreReplica
    {
        private readonly Group<int, int, bool> _group;
        private NumberSet? _machine;

        public MachineReplica(NodeWorld world, Pod pod, Network network, Store store)
            : base(pod, store) =>
            _group = network.Groups.Join(
                GroupKey.FromSecret(UniqueId.From(store.Name)),
                () => _machine = store.Kind == StoreKind.MachineWithSnapshots ? new NumberSet.Compared(world, store) : new NumberSet(world, store));

        public override GroupId GroupId => _group.Id;

        public override bool IsOnline => _group.IsOnline;

        public override IReadOnlyList<GroupMember> Voters => _group.Voters;

        public override bool Contains(int write) => _machine?.Query(write) == true;

        public override async Task<ulong> WriteAsync(int write) => (await _group.ExecuteAsync(write)).Value;

        public override async Task ReadCurrentAsync() => await _group.QueryAsync(0, Consistency.Strong);

        public override ValueTask DisposeAsync() => _group.DisposeAsync();
    }
}
