using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>A caller's view of one handler. A route is bound while the handler accepts the caller's calls.</summary>
internal class HandlerRoute(PeerId peer)
{
    private static readonly TimeSpan FirstRetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MaxUrgentRetryDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(2);

    private TimeSpan _unboundAt, _retryDelay;

    public PeerId Peer => peer;

    /// <summary>The handler's declaration, or null while the route is not bound.</summary>
    public FunctionSignature? Signature { get; private set; }

    public int Capacity { get; private set; }

    /// <summary>Why the route was last unbound. Null if that has never happened.</summary>
    public string? Problem { get; private set; }

    /// <summary>Whether the handler has last refused the caller because of its types or format.</summary>
    public bool IsIncompatible { get; private set; }

    public bool IsSuspected { get; set; }

    /// <summary>Whether both nodes have a zone, and the zones differ.</summary>
    public bool IsInOtherZone { get; set; }

    public RouteHealth Health { get; } = new();

    public int Running { get; set; }

    /// <summary>The number of calls that a busy handler has invited. Null while the handler is not known to be busy.</summary>
    public int? OfferedSlots { get; set; }

    /// <summary>The sequence number of the last attempt on this route.</summary>
    public long LastAttempt { get; set; }

    /// <summary>The round-trip time, or zero if it is unknown.</summary>
    public TimeSpan Rtt { get; private set; }

    public bool IsAvailable => Signature is not null && !IsSuspected;

    public bool IsFree => IsAvailable && Running < Capacity && OfferedSlots != 0;

    public bool IsNew => Signature is null && Problem is null;

    /// <summary>Why the handler gets fewer calls than the others, or none. Null for a healthy handler, a standby and a handler that stops.</summary>
    public AvoidReason? ReasonToAvoid => this switch
    {
        { Signature: null } => IsIncompatible ? AvoidReason.Incompatible : null,
        { IsSuspected: true } => AvoidReason.Suspected,
        { Health.IsEjected: true } => AvoidReason.Failing,
        { Health.IsStalled: true } => AvoidReason.Stalled,
        { Health.IsSlow: true } => AvoidReason.Slow,
        _ => null,
    };

    public void OnBound(FunctionSignature signature, int capacity)
    {
        Signature = signature;
        Capacity = capacity;
        IsIncompatible = false;
        _retryDelay = TimeSpan.Zero;
    }

    public void OnUnbound(string problem, bool isIncompatible, bool isPeerSilent, TimeSpan now)
    {
        Signature = null;
        Problem = problem;
        IsIncompatible = isIncompatible;
        OfferedSlots = null;
        IsSuspected = false;
        _unboundAt = now;
        _retryDelay = TimeMath.Min((_retryDelay * 2) + FirstRetryDelay, isPeerSilent ? MaxUrgentRetryDelay : MaxRetryDelay);
    }

    public TimeSpan GetRetryTime(bool hasWaitingCalls) => _unboundAt + (hasWaitingCalls ? TimeMath.Min(_retryDelay, MaxUrgentRetryDelay) : _retryDelay);

    /// <summary>The estimate rises slowly, so that a short pause of a handler does not make the handler appear distant.</summary>
    public void OnRttSample(TimeSpan sample) => Rtt = Rtt == TimeSpan.Zero || sample < Rtt ? sample : Rtt + ((sample - Rtt) / 32);
}
