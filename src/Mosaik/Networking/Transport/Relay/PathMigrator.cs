using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// Migrates an outbound connection to the best available path: from a relay to a direct address that responds, and away from an
/// unresponsive path. Both sides migrate together, transparently to the connection's users. A multipath QUIC connection mostly selects its
/// own paths, so in that case this class only supplies the peer's known addresses.
/// </summary>
#pragma warning disable CA1001 // the CancellationTokenSource has no timer, so it needs no disposal
internal sealed class PathMigrator(
#pragma warning restore CA1001
    QuicConnection connection,
    PeerId peer,
    Func<(IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed)> getPaths,
    TransportOptions options,
    ILogger logger)
{
    /// <summary>The number of consecutive QUIC probe timeouts (PTOs) after which a path is considered unresponsive.</summary>
    private const int MaxUnansweredProbes = 3;

    /// <summary>The interval at which a relayed connection checks for new addresses.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The base time allowed for hole punching through two NATs before <see cref="StillRelayed"/> is called. Three round-trip times are
    /// added, and the total is capped at three times the base time.
    /// </summary>
    private static readonly TimeSpan BaseHolePunchTimeout = TimeSpan.FromMilliseconds(200);

    private readonly MigrationSchedule _schedule = new();
    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _startTimestamp = options.TimeProvider.GetTimestamp();
    private CancellationTokenSource _restartCancellation = new();
    private int _mustRestart;
    private TimeSpan _pathStartedAt;

    public PeerId Peer => peer;

    /// <summary>Called on any thread after the connection migrates. Must not block or throw.</summary>
    public Action? Migrated { get; init; }

    /// <summary>Called repeatedly, on any thread, while hole punching finds no direct path. Must not block or throw.</summary>
    public Action<RelayEndPoint>? StillRelayed { get; init; }

    /// <summary>Restarts the search, because new paths may be available. Thread-safe.</summary>
    public void Restart()
    {
        Volatile.Write(ref _mustRestart, 1);
        Interlocked.Exchange(ref _restartCancellation, new()).Cancel();
        _wake.Set();
    }

    /// <summary>Runs until the connection closes.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var previousPath = connection.RemoteEndPoint;
            while (connection.CloseInfo is null)
            {
                var remote = connection.RemoteEndPoint;
                if (!remote.Equals(previousPath))
                {
                    RelayLog.PathMigrated(logger, peer, previousPath, remote);
                    Migrated?.Invoke();
                    previousPath = remote;
                    _pathStartedAt = options.TimeProvider.GetElapsedTime(_startTimestamp);
                }

                // A working direct path cannot be improved, so sleep until that path stops responding.
                var isUnresponsive = connection.UnansweredProbes >= MaxUnansweredProbes;
                if (!isUnresponsive && remote is not RelayEndPoint)
                    await connection.WaitSilentAsync(MaxUnansweredProbes, cancellationToken).ConfigureAwait(false);
                else
                    await TryNextPathAsync(isUnresponsive, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException)
        {
            // The connection closed, or the node is stopping.
        }
    }

    private async ValueTask TryNextPathAsync(bool isUnresponsive, CancellationToken cancellationToken)
    {
        var now = options.TimeProvider.GetElapsedTime(_startTimestamp);
        var restartToken = Volatile.Read(ref _restartCancellation).Token;
        if (Interlocked.Exchange(ref _mustRestart, 0) != 0)
            _schedule.Restart(now);
        var (direct, relayed) = getPaths();
        var currentPath = connection.RemoteEndPoint;
        var rttAllowance = Min(3 * connection.SmoothedRtt, 2 * BaseHolePunchTimeout);
        var holePunchTimeLeft = _pathStartedAt + BaseHolePunchTimeout + rttAllowance - now;
        if (!isUnresponsive && currentPath is RelayEndPoint remote && holePunchTimeLeft <= TimeSpan.Zero)
            StillRelayed?.Invoke(remote);
        // If the current path is unresponsive, try relays first (other than the current one), because they are the most likely to work.
        var candidates = isUnresponsive ? relayed.Concat(direct) : direct;
        _schedule.Update(now, [.. candidates.Where(e => !e.Equals(currentPath))], isUnresponsive);
        if (!_schedule.TryGetNextAttempt(now, out var target, out var attemptTimeout))
        {
            var delay = StillRelayed is not null && holePunchTimeLeft > TimeSpan.Zero ? holePunchTimeLeft : PollInterval;
            await _wake.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
            return;
        }

        using var timeout = new CancellationTokenSource(attemptTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, restartToken, cancellationToken);
        try
        {
            await connection.TryMoveAsync(target!, linked.Token).ConfigureAwait(false); // not null if TryGetNextAttempt succeeds
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The attempt timed out, or the search restarted with a better address.
        }
    }
}
