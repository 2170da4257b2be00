using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>One planned fault.</summary>
/// <param name="At">The start time.</param>
/// <param name="Kind">The kind of fault.</param>
/// <param name="Producer">The index of the affected producer.</param>
/// <param name="Consumer">The index of the affected consumer.</param>
/// <param name="Duration">The length of the partition, pause or downtime.</param>
internal sealed record StreamFault(TimeSpan At, FaultKind Kind, int Producer, int Consumer, TimeSpan Duration);

/// <summary>
/// The configuration and faults of one run, drawn from the seed's random stream <c>plan</c>. Swarm testing: each kind of fault and each
/// option is enabled per seed, so seeds differ in the kinds of faults as well as in their timing.
/// </summary>
internal sealed class StreamsPlan
{
    private static readonly FaultKind[] Kinds =
    [
        FaultKind.Partition, FaultKind.OneWay, FaultKind.ProducerCrash, FaultKind.ConsumerCrash,
        FaultKind.ProducerRestart, FaultKind.Withdrawal, FaultKind.ConsumerReopened, FaultKind.SlowReader,
        FaultKind.LatencyTail, FaultKind.ConnectionLost, FaultKind.Revocation,
    ];

    private static readonly FaultKind[] GentleKinds =
    [
        FaultKind.SlowReader, FaultKind.ConnectionLost, FaultKind.Revocation, FaultKind.ConsumerReopened,
    ];

    private const int AllTopics = (1 << Datum.Topics) - 1;

    private readonly SimulationRandom _random;

    public StreamsPlan(SimulationRandom random)
    {
        _random = random;
        Producers = 1 + Below(3);
        Consumers = 1 + Below(4);
        Handles = Chance(0.6) ? 1 : 2;
        IsGentle = Chance(0.3);
        Policy = IsGentle && Chance(0.6) ? LagPolicy.Skip : (LagPolicy)Below(3);
        var isDeep = Chance(0.15); // selects settings that fill even the largest backlog
        HasLargeMessages = !isDeep && Chance(0.3);
        BufferSize = isDeep ? 100 : Pick(1, 2, 4, 8, 32, 100);
        MaxBufferedBytes = Chance(0.2) ? Pick(600, 20_000, 200_000) : 64L * 1024 * 1024;
        QueueSize = Pick(1, 3, 16, 64);
        StallTimeout = Chance(0.15) ? Timeout.InfiniteTimeSpan : Duration(500, 6000);
        StreamWindow = HasLargeMessages ? Pick(20_000, 200_000, 1_250_000) : isDeep ? 500 : Pick(500, 3000, 1_250_000);
        MaxChunkBytes = HasLargeMessages ? Pick(3000, 65_536) : Pick(17, 400, 65_536);
        MaxPadding = HasLargeMessages ? Pick(8000, 60_000) : Pick(0, 40, 700);
        Pause = isDeep || Chance(0.3) ? Duration(0, 4) : Duration(5, 200);
        MaxLatency = Duration(1, 80);
        Loss = IsGentle || Chance(0.5) ? 0 : Below(60) / 1000.0;
        MaxConsumers = Consumers > 1 && Chance(0.25) ? Consumers - 1 : int.MaxValue;
        RequiresTag = Chance(0.25);
        HasFastBackoff = Chance(0.5);
        var tagged = Below(Consumers); // one at least, or nobody could ever send
        RequiresTicket = !RequiresTag && Chance(0.2);
        IsEligible = [.. Enumerable.Range(0, Consumers).Select(i => !HasAccessRule || Chance(0.7) || i == tagged)];
        ExpectedConsumers = Math.Min(MaxConsumers, IsEligible.Count(static eligible => eligible));
        MinimumOnline = Chance(0.15) ? 0 : Chance(0.3) ? 1 + Below(ExpectedConsumers) : 1;
        HasCriteria = Chance(0.3);
        Wanted = [.. Enumerable.Range(0, Consumers).Select(
            _ => HasCriteria && Chance(0.7) ? 1 + Below(AllTopics) : AllTopics)];
        IsOneSided = !HasAccessRule && Chance(0.3);
        ClosesWithBacklog = Chance(0.5);
        IsSlow = [.. Enumerable.Range(0, Consumers).Select(_ => isDeep || Chance(0.35))];
        FaultKind[] kinds = [.. (IsGentle ? GentleKinds : Kinds).Where(_ => Chance(0.5))];
        Faults = kinds.Length == 0 ? [] : [.. Enumerable.Range(0, Below(7)).Select(_ => DrawFault(kinds))];
        FaultsEnd = TimeSpan.FromSeconds(3);
        foreach (var fault in Faults)
            FaultsEnd = fault.At + fault.Duration > FaultsEnd ? fault.At + fault.Duration : FaultsEnd;
    }

    public int Producers { get; }

    public int Consumers { get; }

    /// <summary>The number of handles per producer. Each has its own sender.</summary>
    public int Handles { get; }

    public LagPolicy Policy { get; }

    /// <summary>Whether datums are so large that the transport's buffers fill.</summary>
    public bool HasLargeMessages { get; }

    public int BufferSize { get; }

    public long MaxBufferedBytes { get; }

    public int QueueSize { get; }

    public TimeSpan StallTimeout { get; }

    public int StreamWindow { get; }

    public int MaxChunkBytes { get; }

    public int MaxPadding { get; }

    /// <summary>The longest pause of a sender between two calls.</summary>
    public TimeSpan Pause { get; }

    public TimeSpan MaxLatency { get; }

    public double Loss { get; }

    public int MaxConsumers { get; }

    /// <summary>Whether producers accept only consumers with a tag.</summary>
    public bool RequiresTag { get; }

    /// <summary>Whether producers accept only consumers with a ticket that has not expired.</summary>
    public bool RequiresTicket { get; }

    /// <summary>Whether producers restrict access.</summary>
    public bool HasAccessRule => RequiresTag || RequiresTicket;

    public bool HasFastBackoff { get; }

    /// <summary>Per consumer: whether it has the required tag or ticket.</summary>
    public IReadOnlyList<bool> IsEligible { get; }

    /// <summary>The number of consumers that each producer has when there are no faults.</summary>
    public int ExpectedConsumers { get; }

    /// <summary>The number of consumers that a producer needs to be online.</summary>
    public int MinimumOnline { get; }

    /// <summary>Whether some consumers want only some topics.</summary>
    public bool HasCriteria { get; }

    /// <summary>The topics that each consumer wants, as bits.</summary>
    public IReadOnlyList<int> Wanted { get; }

    /// <summary>
    /// Whether only consumers are given the producers' entries. A producer then rejects a consumer as unknown (401), and the consumer
    /// responds with a catalog sync.
    /// </summary>
    public bool IsOneSided { get; }

    /// <summary>Whether streams are withdrawn while datums still wait to be sent.</summary>
    public bool ClosesWithBacklog { get; }

    /// <summary>Per consumer: whether it reads slowly before the quiet phase.</summary>
    public IReadOnlyList<bool> IsSlow { get; }

    public IReadOnlyList<StreamFault> Faults { get; }

    /// <summary>Whether none of the faults necessarily breaks a connection.</summary>
    public bool IsHarmless => Faults.All(static fault => fault.Kind is FaultKind.SlowReader or FaultKind.LatencyTail);

    /// <summary>
    /// Whether connections can only be broken or revoked. Without packet loss, crashes or high latency, the time to reconnect is
    /// predictable.
    /// </summary>
    public bool IsGentle { get; }

    /// <summary>When the last fault is over.</summary>
    public TimeSpan FaultsEnd { get; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Producers} producers with {Handles} handles, {Consumers} consumers, {Policy}, "
        + $"buffer {BufferSize} / {MaxBufferedBytes} B, queue {QueueSize}, stall {StallTimeout.TotalSeconds:0.0} s, "
        + $"window {StreamWindow}, chunks {MaxChunkBytes}, padding {MaxPadding}, "
        + $"pause {Pause.TotalMilliseconds:0} ms, latency {MaxLatency.TotalMilliseconds:0} ms, loss {Loss:0.000}, "
        + $"max consumers {MaxConsumers}, tag {RequiresTag}, ticket {RequiresTicket}, "
        + $"online from {MinimumOnline}, topics {string.Join(' ', Wanted)}, "
        + $"one-sided {IsOneSided}, ends busily {ClosesWithBacklog}, faults {string.Join("; ", Faults)}";

    private StreamFault DrawFault(FaultKind[] kinds)
    {
        var kind = kinds[Below(kinds.Length)];
        var longest = kind switch
        {
            FaultKind.Partition or FaultKind.OneWay => TimeSpan.FromSeconds(45),
            FaultKind.Revocation => TimeSpan.FromSeconds(25),
            FaultKind.SlowReader => TimeSpan.FromSeconds(12),
            _ => TimeSpan.FromSeconds(6),
        };
        return new StreamFault(
            Duration(500, 15_000), kind, Below(Producers), Below(Consumers),
            Duration(1, (int)longest.TotalMilliseconds));
    }

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private T Pick<T>(params ReadOnlySpan<T> values) => values[Below(values.Length)];

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}
