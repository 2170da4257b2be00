using System.Text;

namespace Mosaik.Simulation;

/// <summary>The faults and unusual events that a plan can inject.</summary>
internal enum FaultKind
{
    Loss,
    Duplicate,
    Reorder,
    LatencyTail,
    BitFlip,
    OneWay,
    Partition,
    TooLarge,
    QueueFull,
    CongestionMark,
    HandshakeLoss,
    CopiedInitial,
    Rebinding,
    Restart,
    KeyUpdate,
    HelloRetryRequest,
    Retry,
    VersionNegotiation,
    SplitClientHello,
    MtuProbe,
    SmallWindow,
    SlowReader,
    StreamReset,
    StreamStop,
    ProducerCrash,
    ConsumerCrash,
    ProducerRestart,
    Withdrawal,
    ConsumerReopened,
    LaggingConsumer,
    ConnectionLost,
    Revocation,
    Crash,
    Leave,
    LostDeparture,
    Join,
    Change,
    WrongClock,
    Repeat,
    Malformed,
    Pause,
    SecondAddress,
    NetworkChange,
    FullWindow,
    Misconduct,
    Retirement,
    BrokenMachine,
    Move,
    PowerCut,
    FailedFlush,
    RollingUpdate,
    BlueGreen,
    Scaling,
    FullRestart,
    ReplicasChanged,
    StoresChanged,
    Rollback,
    ForgottenReplicas,
    FullDisk,
    IncompatibleRelease,
    UnreadableValue,
    LostVolume,
    UnmountedVolume,
    SecondBootstrap,
    Recovery,
    Resolution,
    ClusterId,
    TotalLoss,

    /// <summary>A merge needed log entries that a restart or a short log had discarded.</summary>
    MergeWithoutLog,

    /// <summary>A merge needed a past state that its member did not have.</summary>
    MergeWithoutBase,

    /// <summary>A merge without the log entries chose a superseded value.</summary>
    MergeOutOfOrder,
}

/// <summary>Counts the faults that actually occurred, to show that a passing run was not simply fault-free.</summary>
internal sealed class FaultCounters
{
    private static readonly FaultKind[] Kinds = Enum.GetValues<FaultKind>();
    private readonly long[] _counts = new long[Kinds.Length];

    /// <summary>How often a fault happened.</summary>
    public long this[FaultKind kind] => _counts[(int)kind];

    /// <summary>A fault happened.</summary>
    public void Count(FaultKind kind) => _counts[(int)kind]++;

    /// <summary>Adds the counts of another run.</summary>
    public void Add(FaultCounters other)
    {
        for (var i = 0; i < _counts.Length; i++)
            _counts[i] += other._counts[i];
    }

    /// <inheritdoc/>
    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var kind in Kinds)
        {
            if (this[kind] > 0)
                text.Append(text.Length > 0 ? " " : "").Append(kind).Append('=').Append(this[kind]);
        }
        return text.Length == 0 ? "none" : text.ToString();
    }
}
