using Mosaik.Groups;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Healing;

/// <summary>
/// Seven nodes run one group of each kind. Consecutive seeds cut each of their 21 links in turn, and then three patterns that no move of the
/// leader can bypass. The last two nodes are learners, and the nodes before them are five voters, or three voters and two standbys.
/// </summary>
internal sealed class CutLinksWorld : HealingWorld
{
    private const string Serves = "one cut link disables no member", Stays = "leadership does not cycle", Returns = "a repaired link is used again";
    private const int NodeCount = 7, FirstLearner = 5, LinkCount = 21, PatternCount = LinkCount + 3, RecoverySeconds = 30;

    private static readonly StoreKind[] Kinds = Enum.GetValues<StoreKind>();

    // A bond that hears nothing closes within this time.
    private static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(7);

    private readonly int _pattern;
    private int _lastValue;

    private CutLinksWorld(ulong seed, RunOptions options)
        : base(seed, options) => (_pattern, VoterCount) = ((int)(seed % PatternCount), seed / PatternCount % 2 == 0 ? 3 : 5);

    private ulong[] Terms => [.. Members[0].Stores.Select(static store => store.Status.Term.Value)];

    protected override async Task RunAsync()
    {
        await StartVotersAsync(Kinds);
        var joinsLate = _pattern == PatternCount - 1; // the last learner then needs a snapshot through its witness
        while (Members.Count < (joinsLate ? NodeCount - 1 : NodeCount))
            await StartAsync(Members.Count < FirstLearner ? GroupRole.Voter : GroupRole.Learner, Kinds);
        for (var key = 100; key < 130; key++)
            await Task.WhenAll(Members[0].Stores.Select(store => store.SetAsync(key, "old")));
        await DelayAsync(Random.Milliseconds(5000, 10_000));

        var (links, terms, deadline) = (ChooseLinks(), Terms, Now + TimeSpan.FromSeconds(RecoverySeconds));
        links.ForEach(Cut);
        if (joinsLate)
            await StartAsync(GroupRole.Learner, Kinds);
        await DelayAsync(DetectionTime);
        await ExpectAsync(ForAllAsync(RetryAsync), (deadline - Now).TotalSeconds, Serves, "every member writes and reads");
        await DelayAsync(deadline - Now);

        // The pauses let the groups become idle, and add up to more than the hold after a transfer.
        var settledTerms = Terms;
        for (var round = 0; round < 4 && Violation is null; round++)
        {
            Require(Members.TrueForAll(static member => member.Node.CheckReadiness().IsReady), Serves, "a member is not ready");
            await ForAllAsync(async (member, store) => Require(await TryUseAsync(member, store), Serves, $"a call of n{member.Number} has failed"));
            await DelayAsync(Random.Milliseconds(15_000, 20_000));
        }

        Require(Terms.SequenceEqual(settledTerms), Stays, "a leader has moved again");
        if (links.TrueForAll(static link => link.Second >= FirstLearner))
            Require(Terms.SequenceEqual(terms), "a learner never moves the leader", "a leader has moved");
        await HealAsync();
    }

    private List<(int First, int Second)> ChooseLinks()
    {
        var all = Enumerable.Range(0, NodeCount).SelectMany(static second => Enumerable.Range(0, second), static (second, first) => (first, second)).ToList();
        if (_pattern < LinkCount)
            return [all[_pattern]];

        // Each learner is cut from another voter, one of which leads.
        var kind = Random.NextBelow(Kinds.Length);
        var leader = Members.FindIndex(member => member.Stores[kind].Status.IsLeader);
        var (next, last) = ((leader + 1) % VoterCount, (leader + 2) % VoterCount);
        if (_pattern == LinkCount)
            return [(leader, FirstLearner), (next, FirstLearner + 1)];

        // Each learner reaches only one voter, and not the same one.
        return all.FindAll(link => link.first < FirstLearner && link.second >= FirstLearner && link.first != (link.second == FirstLearner ? next : last));
    }

    private void Cut((int First, int Second) link)
    {
        var direction = _pattern < LinkCount ? Random.NextBelow(3) : 0;
        Record(link.First, "is cut off from", link.Second);
        Faults.Count(direction == 0 ? FaultKind.Partition : FaultKind.OneWay);
        if (direction != 1)
            Transports.Links.Block(AddressOf(link.First), AddressOf(link.Second));
        if (direction != 2)
            Transports.Links.Block(AddressOf(link.Second), AddressOf(link.First));
    }

    private Task ForAllAsync(Func<Member, Store, Task> action) =>
        Task.WhenAll(Members.SelectMany(static member => member.Stores, action));

    private async Task RetryAsync(Member member, Store store)
    {
        while (!await TryUseAsync(member, store) && Violation is null)
            await DelayAsync(TimeSpan.FromMilliseconds(500));
    }

    /// <summary>Writes on one member, and reads that write on the same member and on the next one.</summary>
    private Task<bool> TryUseAsync(Member member, Store store) => SucceedsAsync(async () =>
    {
        var (key, value) = (1000 + ++_lastValue, $"n{member.Number}");
        await store.SetAsync(key, value);
        foreach (var reader in (Store[])[store, Members[(member.Number + 1) % NodeCount].Stores[(int)store.Kind]])
            Require(await reader.GetAsync(key) == value, "no acknowledged write is lost", $"the {store.Kind} lacks a write of n{member.Number}");
    });

    /// <summary>Repairs the links while the learners write. The detour is slow, so a write on a repaired link could overtake earlier ones.</summary>
    private async Task HealAsync()
    {
        var relayed = Members.SelectMany(static member => member.Stores, static (member, store) => (Member: member, Store: store))
            .Where(static pair => pair.Store.Status.CutLink is not null).ToList();
        foreach (var (member, store) in relayed)
        {
            var witness = Members.Single(other => other.Node.Local.Id == store.Status.CutLink?.Witness);
            Transports.Links.Set(member.Address, witness.Address, new() { MinLatency = 3 * PollInterval, MaxLatency = 3 * PollInterval });
        }

        Transports.Links.Heal();
        await ExpectAsync(Task.WhenAll(relayed.Select(pair => WriteUntilDirectAsync(pair.Member, pair.Store))), 60, Returns, "the learners follow their leaders");
    }

    private async Task WriteUntilDirectAsync(Member member, Store store)
    {
        List<Task<bool>> writes = [];
        for (var remaining = 1; remaining >= 0 && Violation is null; remaining -= store.Status.CutLink is null ? 1 : 0)
        {
            var value = $"write {writes.Count}";
            writes.Add(SucceedsAsync(() => store.SetAsync(member.Number, value)));
            await DelayAsync(PollInterval / 2);
        }

        Require(Array.TrueForAll(await Task.WhenAll(writes), static succeeds => succeeds), Returns, $"a write to the {store.Kind} has failed");
        var lastValue = await Members[0].Stores[(int)store.Kind].GetAsync(member.Number);
        Require(lastValue == $"write {writes.Count - 1}", "writes keep their order", $"the {store.Kind} ends with {lastValue} of {writes.Count}");
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "healing/cut-links";

        public int Plan => 1;

        public string Summary => "seven voters, standbys and learners keep working with each single link cut, and with learners that reach different voters";

        public int SeedsAmongAll(int seeds) => Math.Min(seeds, PatternCount);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new CutLinksWorld(seed, options);
            return world.Run(seed);
        }
    }
}
