using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>The services that all links of a node share: clock, scheduler, metrics, logger, memory budgets and termination token.</summary>
internal sealed class LinkContext(
    TimeProvider timeProvider,
    TaskScheduler scheduler,
    NetworkMetrics metrics,
    ILogger logger,
    CancellationToken termination)
{
    private const long SyncBudgetBytes = 128L * 1024 * 1024;
    private const long LargeBudgetBytes = 512L * 1024 * 1024;

    private readonly LogLimiter _logLimiter = new(timeProvider);
    private readonly FrameBudget _syncBudget = new(SyncBudgetBytes, scheduler);
    private readonly FrameBudget _streamsBudget = new(LargeBudgetBytes, scheduler);

    // A group member may buffer several large frames at once, because pausing its reads would make it appear to have failed.
    private readonly FrameBudget _groupsBudget = new(LargeBudgetBytes, scheduler, perPeerShare: LargeBudgetBytes / 2);
    private readonly FrameBudget _customProtocolsBudget = new(LargeBudgetBytes, scheduler);

    public TimeProvider TimeProvider { get; } = timeProvider;

    public TaskScheduler Scheduler { get; } = scheduler;

    public NetworkMetrics Metrics { get; } = metrics;

    public ILogger Logger { get; } = logger;

    /// <summary>The node's failure detector.</summary>
    public PeerMonitor Peers { get; } = new(timeProvider);

    /// <summary>Cancelled when the node stops.</summary>
    public CancellationToken Termination { get; } = termination;

    /// <summary>Receives round-trip time samples of active connections, at most every 250 ms per connection. Must not throw.</summary>
    public Action<PeerId, TimeSpan>? RttObserver { get; set; }

    /// <summary>Returns the protocol's budget for large frames, or null if the protocol has only small frames.</summary>
    public FrameBudget? GetFrameBudget(WireProtocol protocol) =>
        protocol == WireProtocol.Sync ? _syncBudget
        : protocol == WireProtocol.Streams ? _streamsBudget
        : protocol == WireProtocol.Groups ? _groupsBudget
        : protocol.IsCustom || protocol == WireProtocol.Functions ? _customProtocolsBudget
        : null;

    /// <summary>Counts a connection that was refused or closed because of a limit or a violation, and logs it with rate limiting.</summary>
    public void OnRefused(string reason, PeerId peer, string alpn, string? detail = null)
    {
        Metrics.OnRefused(reason);
        if (_logLimiter.ShouldLog(reason, out var suppressed))
            NetworkLog.ConnectionRefused(Logger, detail ?? reason, peer, alpn, suppressed);
    }
}
