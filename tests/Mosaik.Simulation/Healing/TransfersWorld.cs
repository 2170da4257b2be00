using Mosaik.Groups;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Healing;

/// <summary>
/// A new member copies a snapshot over slow links, while the leader changes several times. The writes meanwhile exceed the retained tail, so
/// each new leader must have kept the entries after the snapshot.
/// </summary>
internal sealed class TransfersWorld : HealingWorld
{
    private const string Survives = "a snapshot transfer survives elections";
    private const int KeyCount = 100, ValueLength = 30_000, CopySeconds = 20;

    private readonly StoreKind _kind;

    private TransfersWorld(ulong seed, RunOptions options)
        : base(seed, options) => _kind = (StoreKind)(seed % 3);

    private Member? Leader => Members.Where(static member => member.Stores[0].Status.IsLeader).MaxBy(static member => member.Stores[0].Status.Term.Value);

    protected override async Task RunAsync()
    {
        await StartVotersAsync([_kind]);
        var voters = Members.ToArray();
        for (var key = 0; key < KeyCount; key++)
            await voters[0].Stores[0].SetAsync(key, ValueOf(key));

        // A map is copied from all voters in parallel.
        var bandwidth = KeyCount * ValueLength / CopySeconds / (_kind == StoreKind.Map ? VoterCount : 1);
        foreach (var voter in voters)
            Transports.Links.Set(voter.Address, AddressOf(VoterCount), Transports.Links.Default with { Bandwidth = bandwidth });
        var (sentBytes, term) = (Transports.SentBytes, voters[0].Stores[0].Status.Term);
        var copy = (await StartAsync(Random.Pick(GroupRole.Learner, GroupRole.Voter), [_kind])).Stores[0];
        var disturbances = Task.WhenAll(Spawn("the elections", () => ChangeLeadersAsync(voters)), Spawn("the client", () => WriteAsync(voters)));
        await UntilAsync(() => copy.Status.IsOnline, 3 * CopySeconds, Survives, $"the new member has copied the {_kind}", PollInterval);
        var copies = (double)(Transports.SentBytes - sentBytes) / (KeyCount * ValueLength);
        Require(copies < 1.5, Survives, $"the network has carried {copies:0.0} copies of the {_kind}");
        Require(copy.Status.Term > term, "the transfer is disturbed", "no election has happened");

        IsStopping = true;
        await disturbances;
        await UntilAsync(() => Members.TrueForAll(static member => member.Stores[0].Status.IsOnline), 30, Survives, "all members are online", PollInterval);
        var probe = Random.NextBelow(KeyCount);
        await ExpectAsync(CheckAsync(), 30, Survives, "the new member answers a read");

        async Task CheckAsync()
        {
            string? value = null;
            while (!await SucceedsAsync(async () => value = await copy.GetAsync(probe)))
                await DelayAsync(PollInterval);
            Require(value == ValueOf(probe), "no acknowledged write is lost", $"the new member lacks key {probe}");
        }
    }

    private static string ValueOf(int key) => new((char)('a' + (key % 26)), ValueLength);

    // The leader keeps its link to the new member, so the snapshot's source stays available.
    private async Task ChangeLeadersAsync(Member[] voters)
    {
        await DelayAsync(Random.Milliseconds(3000, 6000));
        for (; !IsStopping; await DelayAsync(Random.Milliseconds(2000, 5000)))
        {
            if (Leader is not { } leader)
                continue;
            Record(leader.Number, "loses the other voters");
            Faults.Count(FaultKind.Partition);
            Transports.Links.Partition([leader.Address], voters.Where(voter => voter != leader).Select(static voter => voter.Address));
            await DelayAsync(Random.Milliseconds(3000, 4500));
            Transports.Links.Heal();
        }
    }

    private async Task WriteAsync(Member[] voters)
    {
        for (; !IsStopping; await DelayAsync(TimeSpan.FromMilliseconds(50)))
        {
            var store = (Leader ?? voters[0]).Stores[0];
            await SucceedsAsync(() => store.SetAsync(KeyCount, "tick"));
        }
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "healing/transfers";

        public int Plan => 1;

        public string Summary => "a new member copies a state machine, a map or a database once, although the leader keeps changing";

        public int SeedsAmongAll(int seeds) => Math.Min(seeds, 12);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new TransfersWorld(seed, options);
            return world.Run(seed);
        }
    }
}
