using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>Has the group of all servers decide about permits, or says in time that it cannot.</summary>
internal sealed partial class Arbiter(Group<Take, Unit, int, Decision> group, TimeSpan answerTimeout, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan TellingInterval = TimeSpan.FromMinutes(1);

    private long _quietUntil = long.MinValue;

    public TimeProvider Time => time;

    /// <summary>Null = there is no leader, or it has not answered in time. The permits may be taken all the same.</summary>
    public async ValueTask<Decision?> TryDecideAsync(Take take, CancellationToken cancellationToken)
    {
        if (!group.IsOnline)
            return Alone("there is no leader");
        try
        {
            return (await group.ExecuteAsync(take, CancellationToken.None).AsTask().WaitAsync(answerTimeout, time, cancellationToken).ConfigureAwait(false)).Reply;
        }
        catch (TimeoutException)
        {
            return Alone("the leader has not answered in time");
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            return Alone(error.Message);
        }
    }

    [LoggerMessage(7551, LogLevel.Warning, "Rate limits: this server decides alone, so that each server may give the full limit: {Reason}")]
    private static partial void DecidesAlone(ILogger logger, string reason);

    private Decision? Alone(string reason)
    {
        var (now, quietUntil) = (time.GetUtcNow().UtcTicks, Volatile.Read(ref _quietUntil));
        if (now >= quietUntil && Interlocked.CompareExchange(ref _quietUntil, now + TellingInterval.Ticks, quietUntil) == quietUntil)
            DecidesAlone(logger, reason);
        return null;
    }
}
