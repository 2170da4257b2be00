using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// A connect operation that starts additional attempts while the peer does not respond. A handshake retransmits its first message only
/// after 1, 3 and 7 s (RFC 9002 §6.2), and the peer may start up in between.
/// </summary>
/// <remarks>
/// The first attempt runs to completion, because the path may be slow. Each additional attempt runs in parallel for <see cref="Lifetime"/>
/// and sends its first message once. A local address change starts another full attempt, because earlier packets may have been lost
/// (<see cref="OnMoved"/>). The first result, whether success or refusal, wins and cancels the other attempts. An instance can run only
/// once.
/// </remarks>
internal sealed class InsistentDial
{
    /// <summary>The timeout of an additional attempt. It is shorter than the first retransmission delay.</summary>
    internal static readonly TimeSpan Lifetime = TimeSpan.FromMilliseconds(900);

    private const int MaxMoves = 8;

    private readonly Func<CancellationToken, ValueTask<ITransportConnection>> _connect;
    private readonly TimeProvider _timeProvider;
    private readonly Completion<ITransportConnection> _outcome;
    private readonly Signal _changed;
    private int _moves;

    /// <summary>Creates the operation without starting it.</summary>
    /// <param name="connect">Performs one attempt.</param>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="scheduler">Runs continuations.</param>
    public InsistentDial(
        Func<CancellationToken, ValueTask<ITransportConnection>> connect, TimeProvider timeProvider, TaskScheduler scheduler)
    {
        _connect = connect;
        _timeProvider = timeProvider;
        _outcome = new Completion<ITransportConnection>(scheduler);
        _changed = new Signal(scheduler, timeProvider);
    }

    /// <summary>Runs attempts until one produces a result.</summary>
    /// <param name="again">The start times of additional attempts, relative to this call and in ascending order.</param>
    /// <param name="mayDial">Called before each additional attempt. Returning false skips it.</param>
    /// <param name="cancellationToken">Cancels all attempts.</param>
    /// <exception cref="TransportException">The connection failed.</exception>
    public async ValueTask<ITransportConnection> RunAsync(
        IReadOnlyList<TimeSpan> again, Func<bool> mayDial, CancellationToken cancellationToken)
    {
        var startedAt = _timeProvider.GetTimestamp();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task> attempts = [AttemptAsync(stop.Token)];
        try
        {
            int next = 0, moves = 0;
            while (!_outcome.IsCompleted)
            {
                if (moves < Math.Min(Volatile.Read(ref _moves), MaxMoves))
                {
                    moves++;
                    attempts.Add(AttemptAsync(stop.Token));
                }
                else if (next == again.Count)
                {
                    await _changed.WaitAsync(cancellationToken).ConfigureAwait(false);
                }
                else if (again[next] - _timeProvider.GetElapsedTime(startedAt) is var wait && wait > TimeSpan.Zero)
                {
                    await _changed.WaitAsync(wait, cancellationToken).ConfigureAwait(false);
                }
                else
                {
                    next++;
                    if (mayDial())
                        attempts.Add(AttemptBrieflyAsync(stop.Token));
                }
            }

            return await _outcome.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            _outcome.TrySetCanceled(cancellationToken);
            if (_outcome.TryGetResult(out var late))
                late!.Abort(CloseCode.None, ""); // not null if TryGetResult succeeds
            throw;
        }
        finally
        {
            stop.Cancel();
            await Task.WhenAll(attempts).ConfigureAwait(false);
        }
    }

    /// <summary>Called when this host's address changes. Thread-safe.</summary>
    public void OnMoved()
    {
        Interlocked.Increment(ref _moves);
        _changed.Set();
    }

    private async Task AttemptBrieflyAsync(CancellationToken stop)
    {
        using var lifetime = new CancellationTokenSource(Lifetime, _timeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(lifetime.Token, stop);
        await AttemptAsync(either.Token).ConfigureAwait(false);
    }

    private async Task AttemptAsync(CancellationToken stop)
    {
        try
        {
            var connection = await _connect(stop).ConfigureAwait(false);
            if (!_outcome.TrySetResult(connection))
                connection.Abort(CloseCode.None, ""); // another attempt finished first
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return; // the attempt timed out or is no longer needed
        }
        catch (Exception e)
        {
            _outcome.TrySetException(e);
        }

        _changed.Set();
    }
}
