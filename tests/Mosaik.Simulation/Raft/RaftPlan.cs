using Mosaik.Groups.Protocol.Raft;
using Mosaik.Testing;

namespace Mosaik.Simulation.Raft;

/// <summary>What may go wrong in a run.</summary>
internal enum RaftFaults
{
    /// <summary>Messages and timers in any order.</summary>
    None,

    /// <summary>Bonds close and reconnect.</summary>
    Churn,

    /// <summary>In addition, processes restart without their state, and new processes join.</summary>
    Restarts,

    /// <summary>The seed selects one of the other values.</summary>
    All,
}

/// <summary>How a run is driven.</summary>
internal enum RaftStyle
{
    /// <summary>A step is one event of any kind on any node; clocks move only when a timer fires.</summary>
    Events,

    /// <summary>Episodes with a new random mesh of bonds each.</summary>
    Meshes,

    /// <summary>Time passes; links have latencies, fall silent and heal; clocks drift; clients keep calling.</summary>
    Time,

    /// <summary>Every process is replaced, one after the other (Majority); the others keep working.</summary>
    Rolling,

    /// <summary>Every node bootstraps alone and writes its own log (Available).</summary>
    SeparateBoot,

    /// <summary>An established group connects to a new or previously isolated member (Available).</summary>
    Newcomer,

    /// <summary>Two sides of a partition have different logs, and a joining node connects to both (Available).</summary>
    Sides,

    /// <summary>Several voters are lost in several ways at about the same time, and replaced (Majority).</summary>
    Losses,

    /// <summary>A voter returns while its replacement is being added, and the replacement becomes leader (Majority).</summary>
    Returns,

    /// <summary>Two groups that bootstrapped separately with the same key connect, which exceeds the fault tolerance (Majority).</summary>
    TwoFoundings,
}

/// <summary>The parameters of one run, drawn from its seed.</summary>
/// <param name="Nodes">The initial number of nodes.</param>
/// <param name="Voters">The n of Majority(n); 0 = Available.</param>
/// <param name="Style">The kind of schedule.</param>
/// <param name="Faults">What may go wrong.</param>
/// <param name="Learners">Majority: processes that never vote.</param>
/// <param name="Spares">Majority: voters beyond n.</param>
/// <param name="Plain">Available: the number of initial nodes that send no extension block.</param>
/// <param name="Steps">The length of the run.</param>
/// <param name="Limits">Sizes and delays.</param>
internal sealed record RaftPlan(
    int Nodes, int Voters, RaftStyle Style, RaftFaults Faults, int Learners, int Spares, int Plain, int Steps, RaftLimits Limits)
{
    /// <summary>Changes whenever the same seed would mean another run.</summary>
    public const int Version = 10;

    public bool IsMajority => Voters > 0;

    /// <summary>Whether leaders send members without a vote only committed entries, as the leaders of complete nodes do.</summary>
    public bool HasFeed { get; init; }

    /// <summary>Draws a Majority group with the commit feed and a member without a vote.</summary>
    /// <remarks>The group has at least three voters. With fewer, the oracle could not distinguish a broadcast from a read's probe.</remarks>
    public static RaftPlan DrawWithFeed(SimulationRandom random, RaftFaults faults)
    {
        var voters = 3 + random.NextBelow(3);
        var plan = Draw(random, voters, voters, faults);
        return plan with { HasFeed = true, Learners = Math.Max(plan.Learners, 1 - plan.Spares) };
    }

    /// <summary>Draws the parameters that the command line does not specify.</summary>
    /// <param name="random">The seed's stream for the plan.</param>
    /// <param name="nodes">The initial number of nodes, or null for a random number from 2 to 5.</param>
    /// <param name="voters">The n of Majority(n); 0 = Available; null = either.</param>
    /// <param name="faults">What may go wrong.</param>
    public static RaftPlan Draw(SimulationRandom random, int? nodes, int? voters, RaftFaults faults)
    {
        var count = nodes ?? 2 + random.NextBelow(4);
        var majority = voters ?? (random.NextBelow(2) == 0 ? count : 0);
        var chosen = faults == RaftFaults.All
            ? (RaftFaults)random.NextBelow((int)RaftFaults.All) : faults;

        // A group of two voters tolerates no failure.
        var rolls = chosen == RaftFaults.Restarts && majority > 2;
        var loses = chosen == RaftFaults.Restarts && majority > 2;
        RaftStyle[] styles = majority > 0
            ? [RaftStyle.Events, RaftStyle.Events, RaftStyle.Meshes, RaftStyle.Meshes, RaftStyle.Time, RaftStyle.Time,
                rolls ? RaftStyle.Rolling : RaftStyle.Time, loses ? RaftStyle.Losses : RaftStyle.Events,
                chosen == RaftFaults.Restarts ? RaftStyle.TwoFoundings : RaftStyle.Meshes,
                loses ? RaftStyle.Returns : RaftStyle.Time]
            : [RaftStyle.Events, RaftStyle.Meshes, RaftStyle.Time, RaftStyle.SeparateBoot, RaftStyle.Newcomer, RaftStyle.Sides];
        var style = styles[random.NextBelow(styles.Length)];

        // Majority(n) with more nodes than n: the others are learners. A spare voter may take the place of a lost one.
        var learners = majority > 0 ? Math.Max(count - majority, random.NextBelow(3)) : 0;
        var spares = majority > 0 && chosen == RaftFaults.Restarts && style is not (RaftStyle.Rolling or RaftStyle.TwoFoundings)
            ? random.NextBelow((majority / 2) + 1) : 0;
        if (style is RaftStyle.Losses or RaftStyle.Returns)
            spares = Math.Max(1, spares);
        var limits = RaftLimits.Draw(random);

        // Catch-up needs more than one entry per response if the whole log is fetched repeatedly, or if clients keep writing and the
        // catch-up buffer is tiny.
        if (style == RaftStyle.Rolling || (style == RaftStyle.Time && limits.MaxBufferedBytes < 64))
            limits = limits with { ReplayAnswerBytes = Math.Max(limits.ReplayAnswerBytes, 1024) };
        var plain = majority == 0 && random.NextBelow(5) == 0 ? 1 + random.NextBelow(count) : 0;

        // Two plain members may lead the same term, so only the bytes distinguish their entries.
        if (plain > 1)
            limits = limits with { VerifyEntryBytes = true };
        return new RaftPlan(
            count, majority, style, chosen, learners, spares, plain, 300 + random.NextBelow(400), limits);
    }
}

/// <summary>The size limits and delays of one run, equal on all nodes. Small values make the run hit the limits.</summary>
internal sealed record RaftLimits(
    int ReplayBatchSize, TimeSpan ReplayFetchTimeout, long MaxBufferedBytes, int MaxBatchCommands, int MaxBatchBytes,
    TimeSpan ElectionTimeoutJitter, bool VerifyEntryBytes, TimeSpan VoterReplacementDelay, TimeSpan ForwardTimeout, TimeSpan QueryTimeout,
    long MaxEntryBytes, long ReplayAnswerBytes)
{
    /// <summary>How long a voter must be absent to be replaced, or 30 s if replacement is disabled.</summary>
    public TimeSpan AbsenceTimeout => ReplacesAbsentVoters ? VoterReplacementDelay : TimeSpan.FromSeconds(30);

    /// <summary>Whether absence alone causes a voter to be replaced.</summary>
    public bool ReplacesAbsentVoters => VoterReplacementDelay != Timeout.InfiniteTimeSpan;

    public static RaftLimits Draw(SimulationRandom random) => new(
        Any(random, 1, 2, 3, 5, 2000, 2000),
        TimeSpan.FromSeconds(Any(random, 1, 25)),
        Any(random, 6, 24, 64 * 1024 * 1024),
        Any(random, 1, 2, 4096, 4096),
        Any(random, 5, 256 * 1024, 256 * 1024),
        TimeSpan.FromMilliseconds(Any(random, 0, 500, 500, 1000)),
        random.NextBelow(3) > 0,
        AnyDelay(random),
        TimeSpan.FromMilliseconds(Any(random, 2000, 2500)),
        TimeSpan.FromMilliseconds(Any(random, 2000, 3000)),
        Any(random, 24, 90, 64 * 1024 * 1024, 64 * 1024 * 1024),
        Any(random, 8, 16, 4 * 1024 * 1024, 4 * 1024 * 1024));

    public RaftSettings Apply(RaftSettings settings) => settings with
    {
        ReplayBatchSize = ReplayBatchSize,
        ReplayFetchTimeout = ReplayFetchTimeout,
        MaxBufferedBytes = MaxBufferedBytes,
        MaxBatchCommands = MaxBatchCommands,
        MaxBatchBytes = MaxBatchBytes,
        ElectionTimeoutJitter = ElectionTimeoutJitter,
        VoterReplacementDelay = VoterReplacementDelay,
        VerifyEntryBytes = VerifyEntryBytes,
        ForwardTimeout = ForwardTimeout,
        QueryTimeout = QueryTimeout,
        MaxEntryBytesPerMessage = MaxEntryBytes,
        MaxReplayResponseBytes = ReplayAnswerBytes,
    };

    private static TimeSpan AnyDelay(SimulationRandom random)
    {
        var seconds = Any(random, 3, 3, 30, 30, 0);
        return seconds == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(seconds);
    }

    private static int Any(SimulationRandom random, params ReadOnlySpan<int> values) => values[random.NextBelow(values.Length)];
}
