using System.Net;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport;

/// <summary>
/// Races connection attempts to several addresses (Happy Eyeballs, RFC 8305). Attempts start 250 ms apart, or immediately after a failure.
/// The first completed handshake wins, and the others are closed with code 0. A relay is tried 500 ms after the first direct address, or
/// immediately if there is none.
/// </summary>
internal sealed class AddressRace(
    Func<IPEndPoint, CancellationToken, ValueTask<QuicConnection>> connect,
    TimeProvider timeProvider,
    TaskScheduler scheduler)
{
    internal static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The number of direct addresses tried before the first relay, which gives direct paths a head start.</summary>
    private const int DirectAttemptsBeforeRelay = 2;

    private readonly Lock _lock = new();
    private readonly Signal _attemptCompleted = new(scheduler, timeProvider);
    private QuicConnection? _winner;
    private Exception? _lastError;
    private int _runningCount;
    private bool _isFinished;

    /// <summary>
    /// Orders the attempts. Relays are interleaved with the direct addresses, so that a long list of direct addresses does not delay the
    /// relays.
    /// </summary>
    public static IReadOnlyList<IPEndPoint> OrderCandidates(IReadOnlyList<IPEndPoint> directAddresses, IReadOnlyList<IPEndPoint> relays)
    {
        if (relays.Count == 0)
            return directAddresses;
        var order = new List<IPEndPoint>(directAddresses.Take(DirectAttemptsBeforeRelay));
        for (var i = 0; i < Math.Max(relays.Count, directAddresses.Count - DirectAttemptsBeforeRelay); i++)
        {
            order.AddRange(relays.Skip(i).Take(1));
            order.AddRange(directAddresses.Skip(DirectAttemptsBeforeRelay + i).Take(1));
        }

        return order;
    }

    /// <exception cref="QuicException">All attempts failed. The last failure is rethrown.</exception>
    public async ValueTask<QuicConnection> RunAsync(IReadOnlyList<IPEndPoint> addresses, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var attempts = new List<Task>(addresses.Count);
        try
        {
            var lastAttemptAt = timeProvider.GetTimestamp();
            while (true)
            {
                var (winner, runningCount, error) = ReadState();
                if (winner is not null)
                    return winner;
                var nextIndex = attempts.Count;
                if (nextIndex == addresses.Count && runningCount == 0)
                    throw error!; // the last attempt has failed
                var delay = Timeout.InfiniteTimeSpan;
                if (nextIndex < addresses.Count)
                {
                    delay = nextIndex == 0 || runningCount == 0
                        ? TimeSpan.Zero
                        : GetAttemptDelay(addresses, nextIndex) - timeProvider.GetElapsedTime(lastAttemptAt);
                    if (delay <= TimeSpan.Zero)
                    {
                        lastAttemptAt = timeProvider.GetTimestamp();
                        lock (_lock)
                            _runningCount++;
                        attempts.Add(AttemptAsync(addresses[nextIndex], stop.Token));
                        continue;
                    }
                }

                await _attemptCompleted.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
                _isFinished = true;
            _winner?.Abort(); // an attempt may have won just as the caller canceled
            throw;
        }
        finally
        {
            lock (_lock)
                _isFinished = true;
            stop.Cancel();
            await Task.WhenAll(attempts).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the delay before an attempt. The first relay waits two intervals even if there is only one direct address.</summary>
    private static TimeSpan GetAttemptDelay(IReadOnlyList<IPEndPoint> addresses, int nextIndex) =>
        addresses[nextIndex] is RelayEndPoint && addresses[nextIndex - 1] is not RelayEndPoint && nextIndex < DirectAttemptsBeforeRelay
            ? DirectAttemptsBeforeRelay * AttemptInterval
            : AttemptInterval;

    private (QuicConnection? Winner, int Running, Exception? Error) ReadState()
    {
        lock (_lock)
            return (_winner, _runningCount, _lastError);
    }

    private async Task AttemptAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        QuicConnection? connection = null;
        Exception? error = null;
        try
        {
            connection = await connect(address, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException)
        {
            error = e;
        }

        lock (_lock)
        {
            _runningCount--;
            if (error is not null)
                _lastError = error;
            else if (_winner is null && !_isFinished)
                (_winner, connection) = (connection, null);
        }

        _attemptCompleted.Set();
        if (connection is not null)
            await connection.DisposeAsync().ConfigureAwait(false); // another attempt won
    }
}
