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
/// own paths, so in that case this class only supplies the peer's addresses from the catalog.
/// </summary>
/// <param name="connection">The connection.</param>
/// <param name="peer">The remote peer.</param>
/// <param name="getPaths">Returns the peer's currently known direct addresses and relays.</param>
/// <param name="options">Provides the clock and the scheduler.</param>
/// <param name="logger">Logs migrations.</param>
#pragma warning disable CA1001 // the CancellationTokenSource has no timer, so it needs no disposal
internal sealed class PathMigrator(
#pragma warning restore CA1001
    QuicConnection connection,
    PeerId peer,
    Func<(IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed)> getPaths,
    TransportOptions options,
    ILogger logger)
{
    /// <summary>The number of consecutive unanswered probes after which a path is considered unresponsive.</summary>
    private const int MaxUnansweredProbes = 3;

    /// <summary>The interval at which a relayed connection checks for new addresses.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The base time allowed for hole punching through two NATs before <see cref="StillRelayed"/> is called. Three round-trip times are
    /// added, and the total is capped at three times the base time.
    /// </summary>
    private static readonly TimeSpan ProbingTime = TimeSpan.FromMilliseconds(200);

    private readonly MigrationSchedule _schedule = new();
    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _epoch = options.TimeProvider.GetTimestamp();
    private CancellationTokenSource _restart = new();
    private int _mustRestart;
    private TimeSpan _pathStartedAt;

    public PeerId Peer => peer;

    /// <summary>Called on any thread after the connection migrates. Must not block or throw.</summary>
    public Action? Migrated { get; init; }

    /// <summary>Called repeatedly, on any thread, while probes find no direct path. Must not block or throw.</summary>
    public Action<RelayEndPoint>? StillRelayed { get; init; }

    /// <summary>Restarts the search, because new paths may be available. Thread-safe.</summary>
    public void Restart()
    {
        Volatile.Write(ref _mustRestart, 1);
        Interlocked.Exchange(ref _restart, new()).Cancel();
        _wake.Set();
    }

    /// <summary>Runs until the connection closes.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            var last = connection.RemoteEndPoint;
            while (connection.CloseInfo is null)
            {
                if (connection.RemoteEndPoint is var remote && !remote.Equals(last))
                {
                    RelayLog.Moved(logger, peer, last, remote);
                    Migrated?.Invoke();
                    (last, _pathStartedAt) = (remote, options.TimeProvider.GetElapsedTime(_epoch));
                }

                var isSilent = connection.UnansweredProbes >= MaxUnansweredProbes;
                if (!isSilent && remote is not RelayEndPoint)
                    await connection.WaitSilentAsync(MaxUnansweredProbes, stop).ConfigureAwait(false);
                else
                    await TryNextPathAsync(isSilent, stop).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException)
        {
            // The connection closed, or the node is stopping.
        }
    }

    private async ValueTask TryNextPathAsync(bool isSilent, CancellationToken stop)
    {
        var now = options.TimeProvider.GetElapsedTime(_epoch);
        var restart = Volatile.Read(ref _restart).Token;
        if (Interlocked.Exchange(ref _mustRestart, 0) != 0)
            _schedule.Restart(now);
        var (direct, relayed) = getPaths();
        var current = connection.RemoteEndPoint;
        var probingTimeLeft = _pathStartedAt + ProbingTime + Min(3 * connection.SmoothedRtt, 2 * ProbingTime) - now;
        if (!isSilent && current is RelayEndPoint remote && probingTimeLeft <= TimeSpan.Zero)
            StillRelayed?.Invoke(remote);
        // If the current path is unresponsive, try relays first (other than the current one), because they are the most likely to work.
        _schedule.Update(now, [.. (isSilent ? relayed.Concat(direct) : direct).Where(e => !e.Equals(current))], isSilent);
        if (!_schedule.TryNext(now, out var target, out var attemptTimeout))
        {
            await _wake.WaitAsync(StillRelayed is not null && probingTimeLeft > TimeSpan.Zero ? probingTimeLeft : PollInterval, stop).ConfigureAwait(false);
            return;
        }

        using var timeout = new CancellationTokenSource(attemptTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, restart, stop);
        try
        {
            await connection.TryMoveAsync(target!, linked.Token).ConfigureAwait(false); // not null if TryGetNextAttempt succeeds
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            // The attempt timed out, or the search restarted with a better address.
        }
    }
}
