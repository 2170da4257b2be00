using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Driver;
using Mosaik.Groups;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Reports a node that has no way to find a peer, although one of its streams or groups needs a peer.</summary>
/// <remarks>
/// A node with a fixed port (<paramref name="mayBeSeed"/>) gets only a notice, because other nodes may list it as their seed and start
/// later. Broadcasts and caches are ignored, because they also work on a single node.
/// </remarks>
internal sealed partial class IsolationReporter(DiscoveryDriver discovery, NetworkStreams streams, NetworkGroups groups, ILogger logger, bool mayBeSeed)
{
    /// <summary>A wait is reported if two consecutive checks find it. Until then, the application may introduce a peer itself.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private volatile Finding? _finding;

    public IEnumerable<Finding> GetFindings() => _finding is { } finding && discovery.IsolationCause is not null ? [finding] : [];

    /// <summary>Runs until the node has a peer or stops.</summary>
    public async Task RunAsync()
    {
        var timer = new Signal(discovery.Scheduler, discovery.TimeProvider);
        var (wasWaiting, hasLogged) = (false, false);
        try
        {
            while (true)
            {
                await timer.WaitAsync(Interval, discovery.Node.Termination).ConfigureAwait(false);
                if (discovery.IsolationCause is not { } cause)
                    return;
                var waiter = FindWaiter();
                _finding = wasWaiting && waiter is not null
                    ? new Finding(
                        "no-discovery", mayBeSeed ? FindingLevel.Notice : FindingLevel.Degraded, "The node has no way to find a peer.",
                        "The node has no seed nodes and no discovery method, and no other node has connected to it.",
                        $"{waiter} waits until another node connects.", DiscoveryDriver.IsolationFix)
                    : null;
                wasWaiting = waiter is not null;
                if (_finding is not null && waiter is not null && !hasLogged)
                    LogIsolated(logger, mayBeSeed ? LogLevel.Information : LogLevel.Warning, waiter, cause);
                hasLogged |= _finding is not null;
            }
        }
        catch (OperationCanceledException)
        {
            // The node is shutting down.
        }
    }

    private string? FindWaiter()
    {
        foreach (var stream in streams.GetCounters())
        {
            if (stream is { ConnectedCount: 0, IsBroadcast: false })
                return $"A {(stream.IsProducer ? "producer" : "consumer")} of {stream.MessageType.Name}";
        }

        var hasWaitingGroup = groups.Drivers.Any(static group => !group.Status.Current.Core.IsOnline
            && group.Options is { Safety.VoterCount: > 1 } or { Role: GroupRole.Learner } or { AllowBootstrap: false });
        return hasWaitingGroup ? "A group or collection" : null;
    }

    [LoggerMessage(EventId = 2901, Message = "{Waiter} waits for a peer. {Cause}")]
    private static partial void LogIsolated(ILogger logger, LogLevel level, string waiter, string cause);
}
