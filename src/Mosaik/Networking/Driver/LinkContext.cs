using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>The services that all links of a node share: clock, scheduler, metrics, logger, memory budgets and termination token.</summary>
internal sealed class LinkContext
{
    private const long SyncBudget = 128L * 1024 * 1024;
    private const long LargeBudget = 512L * 1024 * 1024;

    private readonly LogLimiter _limiter;
    private readonly FrameBudget _sync;
    private readonly FrameBudget _streams;
    private readonly FrameBudget _groups;
    private readonly FrameBudget _customProtocols;

    public LinkContext(
        TimeProvider timeProvider,
        TaskScheduler scheduler,
        NetworkMetrics metrics,
        ILogger logger,
        CancellationToken termination)
    {
        TimeProvider = timeProvider;
        Scheduler = scheduler;
        Metrics = metrics;
        Logger = logger;
        Termination = termination;
        _limiter = new LogLimiter(timeProvider);
        _sync = new FrameBudget(SyncBudget, scheduler);
        _streams = new FrameBudget(LargeBudget, scheduler);
        _groups = new FrameBudget(LargeBudget, scheduler, perPeerShare: LargeBudget / 2); // pausing a group member's reads would make it appear to have failed
        _customProtocols = new FrameBudget(LargeBudget, scheduler);
    }

    public TimeProvider TimeProvider { get; }

    public TaskScheduler Scheduler { get; }

    public NetworkMetrics Metrics { get; }

    public ILogger Logger { get; }

    /// <summary>Cancelled when the node stops.</summary>
    public CancellationToken Termination { get; }

    /// <summary>Receives round-trip time samples of active connections, at most every 250 ms per connection. Must not throw.</summary>
    public Action<PeerId, TimeSpan>? RttObserver { get; set; }

    /// <summary>Returns the protocol's budget for large frames, or null if the protocol has only small frames.</summary>
    public FrameBudget? BudgetOf(WireProtocol protocol) =>
        protocol == WireProtocol.Sync ? _sync
        : protocol == WireProtocol.Streams ? _streams
        : protocol == WireProtocol.Groups ? _groups
        : protocol.IsCustom ? _customProtocols
        : null;

    /// <summary>Counts a connection that was refused or closed because of a limit or a violation, and logs it with rate limiting.</summary>
    public void OnRefused(string reason, PeerId peer, string alpn)
    {
        Metrics.OnRefused(reason);
        if (_limiter.TryPass(reason, out var suppressed))
            NetworkLog.ConnectionRefused(Logger, reason, peer, alpn, suppressed);
    }
}
