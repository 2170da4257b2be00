using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>The services that all links of a node share: clock, scheduler, metrics, logger, memory budgets and termination token.</summary>
internal sealed class LinkContext
{
    private const long SyncBudgetBytes = 128L * 1024 * 1024;
    private const long LargeBudgetBytes = 512L * 1024 * 1024;

    private readonly LogLimiter _logLimiter;
    private readonly FrameBudget _syncBudget;
    private readonly FrameBudget _streamsBudget;
    private readonly FrameBudget _groupsBudget;
    private readonly FrameBudget _customProtocolsBudget;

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
        _logLimiter = new LogLimiter(timeProvider);
        _syncBudget = new FrameBudget(SyncBudgetBytes, scheduler);
        _streamsBudget = new FrameBudget(LargeBudgetBytes, scheduler);
        _groupsBudget = new FrameBudget(LargeBudgetBytes, scheduler, perPeerShare: LargeBudgetBytes / 2); // several large frames per peer: a paused group member would appear to have failed
        _customProtocolsBudget = new FrameBudget(LargeBudgetBytes, scheduler);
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
    public FrameBudget? GetFrameBudget(WireProtocol protocol) =>
        protocol == WireProtocol.Sync ? _syncBudget
        : protocol == WireProtocol.Streams ? _streamsBudget
        : protocol == WireProtocol.Groups ? _groupsBudget
        : protocol.IsCustom ? _customProtocolsBudget
        : null;

    /// <summary>Counts a connection that was refused or closed because of a limit or a violation, and logs it with rate limiting.</summary>
    public void OnRefused(string reason, PeerId peer, string alpn)
    {
        Metrics.OnRefused(reason);
        if (_logLimiter.ShouldLog(reason, out var suppressed))
            NetworkLog.ConnectionRefused(Logger, reason, peer, alpn, suppressed);
    }
}
