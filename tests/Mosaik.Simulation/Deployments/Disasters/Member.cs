using System.Runtime.CompilerServices;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Simulation.Deployments.Disasters;

internal enum GroupKind
{
    Table,
    Queue,
    Locks,
    Map,
}

/// <summary>A table, work queue, lock provider or map as one process has opened it. Clients write each number once.</summary>
internal sealed class Member
{
    public Member(Server server, Network network, Ledger ledger)
    {
        var before = network.Groups.Drivers;
        (Server, Ledger) = (server, ledger);
        (WriteAsync, Contains) = Open(network, ledger.Kind);
        Driver = network.Groups.Drivers.Except(before).Single();
    }

    public Server Server { get; }

    public Ledger Ledger { get; }

    public GroupDriver Driver { get; }

    /// <summary>Writes a number. The result is unique within a history: a revision, a fencing token, or the number itself.</summary>
    public Func<int, Task<ulong>> WriteAsync { get; }

    /// <summary>Reads the local state, also while it is fenced. It is null for locks, because a released lock leaves nothing.</summary>
    public Func<int, bool>? Contains { get; }

    public RaftStatus Status => Driver.Status.Current.Core;

    public GroupMember Identity => new(Driver.Context.LocalId, Driver.Context.Incarnation);

    public override string ToString() => $"{Server.Name}/{Ledger.Kind}";

    private static (Func<int, Task<ulong>>, Func<int, bool>?) Open(Network network, GroupKind kind)
    {
        switch (kind)
        {
            case GroupKind.Table:
                var table = network.Collections.Table<byte, int>("table");
                return (async write => (await table.SetAsync(checked((byte)write), write)).Value, write => Has(table.GroupId, write));
            case GroupKind.Map:
                var map = network.Collections.Map<byte, int>("map");
                return (async write => (await map.SetAsync(checked((byte)write), write)).Value, write => Has(map.GroupId, write));
            case GroupKind.Queue:
                var queue = network.Jobs.WorkQueue<int>("queue");
                return (
                    async write => await queue.EnqueueAsync(write, new JobOptions { Id = $"{write}" }) ? (ulong)write : throw new InvalidOperationException("A new job is a duplicate."),
                    write => queue.Driver.Read(jobs => IdsOf(jobs).Find($"{write}") is not null));
            default:
                var locks = new MosaikLockProvider(network);
                return (write => LockAsync(locks, write), null);
        }

        bool Has(Primitives.GroupId group, int write)
        {
            foreach (var item in (network.Groups.Find(group)?.Options.OwningService as Services.Driver.ServiceInstance)?.Export()?.Items ?? [])
            {
                if (item.Parts[0][0] == write)
                    return true;
            }

            return false;
        }
    }

    private static async Task<ulong> LockAsync(MosaikLockProvider locks, int write)
    {
        await using var handle = (MosaikLockHandle)await locks.CreateLock($"{write}").AcquireAsync(TimeSpan.FromSeconds(10));
        return (ulong)handle.FencingToken;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_ids")]
    private static extern ref JobIds IdsOf(QueueReplicaCore table);
}
