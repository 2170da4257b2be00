using Mosaik.Primitives;
using Mosaik.Simulation.Streams;

namespace Mosaik.Simulation.Groups;

/// <summary>One run of full nodes that form groups, with clients on every node, injected faults, and invariant checks.</summary>
/// <remarks>
/// This is a black-box test of the public API. After the last fault the network heals and clients slow down. Each group must then have one
/// leader and one bond per pair of members, every call must succeed, and all journals must be equal and match the results that clients
/// received. Nothing may leak after shutdown (RE-1).
/// </remarks>
internal sealed class GroupsWorld : NodeWorld
{
    private const double ConvergenceSeconds = 60;
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly Dictionary<PeerId, int> _names = [];
    private bool _isVerified;

    public GroupsWorld(ulong seed, bool isMixed, RunOptions options, bool hasDisks = false)
        : base(seed, options)
    {
        Plan = new GroupsPlan(RandomOf("plan"), isMixed, hasDisks);
        Transports.StreamWindow = Plan.StreamWindow;
        Transports.MaxChunkBytes = Plan.MaxChunkBytes;
        Transports.Links.Default = Links(Plan.MaxLatency, Plan.Loss);
        TicketIssuer = new SimulatedCredentials(Time);
        Groups = [.. Plan.Groups.Select(plan => new SimulatedGroup(this, plan))];
        Nodes = [.. Enumerable.Range(0, Plan.Nodes).Select(i => new GroupNode(this, i))];
    }

    public GroupsPlan Plan { get; }

    /// <summary>Whether some commands use up the time of a step.</summary>
    public bool HasBacklogs { get; init; }

    public SimulatedCredentials TicketIssuer { get; }

    public IReadOnlyList<SimulatedGroup> Groups { get; }

    public IReadOnlyList<GroupNode> Nodes { get; }

    public IEnumerable<Membership> Members => Groups.SelectMany(static group => group.Members);

    /// <summary>Records which node owns a peer id.</summary>
    public void RegisterId(PeerId id, int node) => _names[id] = node;

    /// <summary>Returns the name of the node that has or had a peer id.</summary>
    public string NameOf(PeerId? id) =>
        id is { } known && _names.TryGetValue(known, out var node) ? $"n{node}" : "nobody";

    /// <summary>Returns the node that currently has a peer id.</summary>
    public GroupNode? NodeOf(PeerId id) => Nodes.FirstOrDefault(node => node.Id == id);

    /// <summary>Syncs a node's catalog with every other node, so that all have its current peer entry.</summary>
    public Task SyncWithAllAsync(GroupNode node) =>
        Task.WhenAll(Nodes.Select(other => SyncAsync(node.Network, other.Network)));

    /// <summary>Whether each pair of members of a group is connected exactly once.</summary>
    public bool HasOneConnectionPerBond() => Nodes.All(static node => node.HasNoDuplicateConnections) && Nodes.Sum(static node => node.OpenBonds)
        == Groups.Sum(static group => group.Members.Count() * (group.Members.Count() - 1) / 2);

    /// <inheritdoc/>
    public override void OnError(string node, string message, Exception? exception)
    {
        if (exception is not BrokenMachineException && !NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Join("; ", Nodes.Select(static node => node.Describe()));

    protected override async Task RunAsync()
    {
        Log(Plan.ToString());
        foreach (var node in Nodes)
            await node.StartAsync();
        foreach (var node in Plan.Loss > 0 ? Nodes : [])
            node.BeginFault();
        var meeting = Spawn("meeting", () => IntroducePeriodicallyAsync(Nodes.Count, i => Nodes[i].Network));
        var watch = Spawn("watch", WatchAsync);
        var faults = new GroupsFaults(this);
        Task[] injections = [.. Plan.Faults.Select(fault => Spawn(fault.ToString(), () => faults.RunAsync(fault)))];
        await Task.WhenAll(injections);
        await DelayAsync(Plan.FaultsEnd - Now);
        Transports.Links.Heal();
        Transports.Links.Default = Links(Plan.MaxLatency, 0);
        IsQuiet = true;
        Record(0, "quiet");
        foreach (var node in Plan.Loss > 0 ? Nodes : [])
            node.EndFault();

        // Wait until the bonds that the last fault broke have timed out.
        await DelayAsync(Groups.Max(static group => group.Plan.LongestSilence) * 1.1);
        await UntilAsync(
            () => Groups.All(static group => group.HasConverged()), ConvergenceSeconds, "convergence",
            "all members of a group are online with one leader and bonded with each other");
        await DelayAsync(TimeSpan.FromSeconds(2));
        IsStopping = true;
        await ExpectAsync(meeting, 20, "RE-4", "the last sync has ended");
        await VerifyAsync();
        await new RecoveryScenarios(this).RunAsync();
        _isVerified = true;
        await watch;
        foreach (var node in Nodes)
            await node.StopAsync();
        await CheckNothingIsLeftAsync();
    }

    private async Task VerifyAsync()
    {
        foreach (var member in Members.ToArray())
            await member.CheckServiceAsync();
        foreach (var group in Groups)
        {
            await UntilAsync(group.HasEqualStates, 10, "convergence", $"all members of {group} have applied the same");
            foreach (var member in group.Members)
                member.CheckRollbacks();
            if (group.Members.FirstOrDefault() is { } any)
                group.Ledger.Verify(any.Journal);
            group.CheckBonds();
            group.CheckVoters();
            Record(0, "acknowledged", group.Ledger.Acknowledged);
            Record(0, "reads", group.Ledger.Reads);
        }

        if (!HasOneConnectionPerBond())
            Fail("one-bond", "there are more connections than bonds, or fewer");
    }

    private async Task WatchAsync()
    {
        while (!_isVerified)
        {
            await DelayAsync(CheckInterval);
            foreach (var member in Members.ToArray())
                member.Check();
        }
    }
}
