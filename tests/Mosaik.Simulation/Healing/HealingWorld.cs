using System.Net;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Driver;

namespace Mosaik.Simulation.Healing;

/// <summary>The base of the worlds in which one fault of the network must not leave a member stuck.</summary>
internal abstract class HealingWorld : NodeWorld
{
    protected static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private const int Port = 7001;

    protected HealingWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        Random = RandomOf("plan");
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Random.Pick(1, 2)), 0);
    }

    protected RandomSource Random { get; }

    protected int VoterCount { get; init; } = 3;

    protected List<Member> Members { get; } = [];

    protected static IPAddress AddressOf(int number) => new([10, 7, 0, (byte)(1 + number)]);

    /// <summary>Starts the next node. Its seeds are the nodes before it.</summary>
    protected async Task<Member> StartAsync(GroupRole role, StoreKind[] kinds)
    {
        var number = Members.Count;
        Record(number, "starts", (long)role);
        var node = await StartNodeAsync(NameOf(number), new NetworkOptions
        {
            Name = NameOf(number),
            Replicas = VoterCount,
            BindAddresses = [new IPEndPoint(AddressOf(number), Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. Enumerable.Range(0, Math.Max(number, VoterCount)).Select(AddressOf)]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null),
            Disk = number < VoterCount || Random.OneIn(2)
                ? new NodeDisk(this, number, slowestFlush: 3).Mount(isEmpty: false, Time)
                : new DiskOverrides(),
        }, []);
        Members.Add(new(number, role, node, Array.ConvertAll(kinds, kind => Store.Open(node, kind, role))));
        return Members[^1];
    }

    protected async Task StartVotersAsync(StoreKind[] kinds)
    {
        while (Members.Count < VoterCount)
            await StartAsync(GroupRole.Voter, kinds);
        await UntilAsync(
            () => Members.TrueForAll(static member => member.Stores.All(static store => store.Status.IsVoterSetComplete)),
            60, "the voter set becomes complete", "the groups start", PollInterval);
    }

    /// <summary>Returns whether the group has answered a call.</summary>
    protected async Task<bool> SucceedsAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (MosaikException error)
        {
            Log($"a call fails: {error.Message}");
            return false;
        }
    }

    protected void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    protected override string Describe() => string.Concat(Members.Select(static member =>
        $"\n    n{member.Number} {member.Node.Local.Id:S} {member.Role} {member.Node.CheckReadiness()}"
        + string.Concat(member.Stores.Select(static store => $" | {store.Kind} t{store.Status.Term} {store.Status.Leader:S} {store.Status.Committed}"))));

    protected sealed record Member(int Number, GroupRole Role, Network Node, Store[] Stores)
    {
        public IPAddress Address => AddressOf(Number);
    }
}
