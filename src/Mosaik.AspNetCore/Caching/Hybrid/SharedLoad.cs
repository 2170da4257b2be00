using System.Diagnostics.CodeAnalysis;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>One load of a value, which all concurrent callers on this server share. It is cancelled when the last of them cancels.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the token source has no timer, and the value factory may outlive the callers")]
internal sealed class SharedLoad<T>
{
    private readonly CancellationTokenSource _cancellation = new();
    private volatile Dependency[] _dependencies = [];
    private int _callerCount = 1;

    public Completion<Payload<T>> Result { get; } = new();

    public CancellationToken Token => _cancellation.Token;

    /// <summary>The generations (versions) of the value's key and tags. No caller joins this load after one of them is invalidated.</summary>
    public Dependency[] Dependencies { get => _dependencies; set => _dependencies = value; }

    /// <summary>Adds a caller, unless all earlier callers have cancelled.</summary>
    public bool TryJoin()
    {
        for (int callerCount; (callerCount = Volatile.Read(ref _callerCount)) > 0;)
        {
            if (Interlocked.CompareExchange(ref _callerCount, callerCount + 1, callerCount) == callerCount)
                return true;
        }

        return false;
    }

    public async ValueTask<T> WaitAsync(CancellationToken cancellationToken)
    {
        try
        {
            return (await Result.WaitAsync(cancellationToken).ConfigureAwait(false)).Read();
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            if (Interlocked.Decrement(ref _callerCount) == 0)
                _cancellation.Cancel();
            throw;
        }
    }
}
