using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>The random configuration of one group: its members, roles, timeouts and limits.</summary>
internal sealed class GroupPlan
{
    private readonly SimulationRandom _random;
    private readonly TimeSpan _electionTimeout;
    private readonly TimeSpan _jitter;
    private readonly uint _maxMissed;
    private readonly int[] _timeoutFactors;

    public GroupPlan(SimulationRandom random, int index, int nodes, bool hasTickets, bool isMixed, bool hasDisks = false)
    {
        _random = random;
        Index = index;
        HasTickets = hasTickets;
        IsMixed = isMixed;
        Voters = (Chance(0.5) && !hasDisks) || isMixed ? 0 : 1 + Below(Math.Min(nodes, 5));
        IsMember = [.. Enumerable.Range(0, nodes).Select(i => i < Math.Max(Voters, 2) || Chance(0.8))];
        Preferences = [.. Enumerable.Range(0, nodes).Select(DrawPreference)];
        Heartbeat = TimeSpan.FromMilliseconds(Pick(200, 350, 500));
        _jitter = Heartbeat * (Below(4) / 10.0);
        _maxMissed = (uint)Pick(4, 6, 10);
        _electionTimeout = Heartbeat * 2 + Duration(300, 1500);
        _timeoutFactors = [.. Enumerable.Range(0, nodes).Select(_ => Chance(0.15) ? 2 : 1)];
        ElectionJitter = Duration(150, 600);
        BootstrapDelay = Duration(100, 3000);
        CallTimeout = Duration(500, 3000);
        ReplacementDelay = _electionTimeout * 2 + Duration(0, 8000);
        Capacity = Chance(0.3) ? Pick(1, 3, 10) : 65_536;
        ReplayBatch = Chance(0.4) ? Pick(1, 2, 7) : 2000;
        HasLargeCommands = Chance(0.2);
        MaxCommandBytes = HasLargeCommands ? 30_000 : 400;
        MaxBatchBytes = Chance(0.3) ? Pick(1, 500, 5000) : 256 * 1024;
        MaxBatchCommands = Chance(0.3) ? Pick(1, 2, 5) : 4096;
        MaxBufferedBytes = Chance(0.2) ? Pick(1, 300, 3000) : 64L * 1024 * 1024;
        Handles = Chance(0.3) ? 2 : 1;
        IsRepeatable = IsMajority && random.Stream("repeatable").NextBelow(2) == 0;
        var snapshots = random.Stream("snapshots");
        RetainedCommands = IsMajority && snapshots.NextBelow(2) == 0 ? 1 + snapshots.NextBelow(5) : null;
        var isBusy = ReplayBatch > 2 && Chance(0.15);
        Pause = (isBusy ? Duration(10, 60) : Duration(100, 400)) * (2 * Handles * IsMember.Count(static m => m));
    }

    public int Index { get; }

    /// <summary>The n of Majority(n); 0 = <see cref="Safety.Available"/>.</summary>
    public int Voters { get; }

    public bool IsMajority => Voters > 0;

    /// <summary>Whether half of the members are plain (Rust-compatible, without .NET extensions).</summary>
    public bool IsMixed { get; }

    /// <summary>The number of voters that may fail before they are replaced.</summary>
    public int FailureBudget => Voters - ((Voters / 2) + 1);

    public IReadOnlyList<bool> IsMember { get; }

    public IReadOnlyList<LeadershipPreference> Preferences { get; }

    public bool HasTickets { get; }

    public TimeSpan Heartbeat { get; }

    public TimeSpan ElectionJitter { get; }

    public TimeSpan BootstrapDelay { get; }

    /// <summary>How long a forwarded command waits for the leader, and a strong query for its answer.</summary>
    public TimeSpan CallTimeout { get; }

    public TimeSpan ReplacementDelay { get; }

    /// <summary>The longest time until a silent bond times out.</summary>
    public TimeSpan LongestSilence => (Heartbeat * (_maxMissed + 1)) + _jitter;

    /// <summary>The shortest time until a silent bond times out.</summary>
    public TimeSpan ShortestSilence => Heartbeat + _jitter + ((Heartbeat - _jitter) * (_maxMissed - 1));

    public int Capacity { get; }

    public int ReplayBatch { get; }

    /// <summary>Whether commands are so large that the buffers of the transport fill.</summary>
    public bool HasLargeCommands { get; }

    /// <summary>Whether idempotent retries are enabled and used by clients.</summary>
    public bool IsRepeatable { get; }

    /// <summary>The number of commands retained for lagging members. Null retains all and disables snapshots.</summary>
    public int? RetainedCommands { get; }

    public int MaxCommandBytes { get; }

    public int MaxBatchBytes { get; }

    public int MaxBatchCommands { get; }

    public long MaxBufferedBytes { get; }

    /// <summary>The longest pause of a client between two calls.</summary>
    public TimeSpan Pause { get; }

    /// <summary>The number of handles per member. Each handle has its own client.</summary>
    public int Handles { get; }

    public bool IsVoter(int node) => node < Voters;

    /// <summary>The settings of a member.</summary>
    public GroupOptions OptionsOf(int node, ITicketValidator validator)
    {
        var consensus = new ConsensusOptions
        {
            HeartbeatInterval = Heartbeat,
            HeartbeatJitter = TimeSpan.FromMilliseconds((int)_jitter.TotalMilliseconds),
            MaxMissedHeartbeats = _maxMissed,
            ElectionTimeout = _electionTimeout,
            ElectionTimeoutJitter = ElectionJitter,
            BootstrapDelay = BootstrapDelay,
            ForwardTimeout = CallTimeout,
            QueryTimeout = CallTimeout,
        };
        return new GroupOptions
        {
            Consensus = consensus.Deprioritized(_timeoutFactors[node]),
            Safety = IsMajority ? Safety.Majority(Voters) : Safety.Available,
            Role = !IsMajority ? null : IsVoter(node) ? GroupRole.Voter : GroupRole.Learner,
            VoterReplacementDelay = ReplacementDelay + _electionTimeout,
            Tickets = HasTickets ? [validator] : [],
            MaxCommandBytes = MaxCommandBytes,
            MaxBatchBytes = MaxBatchBytes,
            MaxBatchCommands = MaxBatchCommands,
            MaxBufferedBytes = MaxBufferedBytes,
            RepeatableCalls = IsRepeatable,
            DisablesExtensions = IsMixed && node % 2 == 1,
            CommandQueueCapacity = Capacity,
        };
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"g{Index}: {(IsMajority ? $"majority of {Voters}" : "available")}, members "
        + string.Join(' ', IsMember.Select((isMember, i) => isMember ? $"n{i}:{Preferences[i]}" : ""))
        + $", tickets {HasTickets}, heartbeat {Heartbeat.TotalMilliseconds} ms - {_jitter.TotalMilliseconds:0}, "
        + $"missed {_maxMissed}, election {_electionTimeout.TotalMilliseconds} + {ElectionJitter.TotalMilliseconds} ms "
        + $"x {string.Join(' ', _timeoutFactors)}, bootstrap {BootstrapDelay.TotalMilliseconds} ms, "
        + $"calls {CallTimeout.TotalMilliseconds} ms, replacement {ReplacementDelay.TotalMilliseconds} ms, "
        + $"capacity {Capacity}, replay {ReplayBatch}, command {MaxCommandBytes} B, batch {MaxBatchBytes} B / "
        + $"{MaxBatchCommands}, buffered {MaxBufferedBytes} B, pause {Pause.TotalMilliseconds} ms, {Handles} handles"
        + (IsRepeatable ? ", repeatable" : "") + (RetainedCommands is { } count ? $", snapshots behind {count}" : "");

    /// <summary>Draws a leadership preference. The first member always gets Normal, so that a leader can be elected.</summary>
    private LeadershipPreference DrawPreference(int node)
    {
        if (node == 0 || !Chance(0.3))
            return LeadershipPreference.Normal;
        return Chance(0.5) && !IsVoter(node)
            ? LeadershipPreference.Observer
            : LeadershipPreference.Reluctant(1 + Below(3));
    }

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private T Pick<T>(params ReadOnlySpan<T> values) => values[Below(values.Length)];

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}
