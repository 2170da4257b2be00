using System.Globalization;

namespace Mosaik.Primitives;

/// <summary>Adds a timeout to an asynchronous wait for a condition.</summary>
internal static class TimeLimit
{
    /// <summary>Runs a wait, and cancels it when the timeout elapses.</summary>
    /// <param name="wait">The wait.</param>
    /// <param name="timeout">The timeout. With zero, the wait succeeds only if the condition is already met.</param>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="subject">Names the observed object in the exception message, such as "stream prices".</param>
    /// <param name="cancellationToken">The caller's token.</param>
    /// <exception cref="TimeoutException">The timeout elapsed first.</exception>
    public static async ValueTask WaitAsync(
        Func<CancellationToken, ValueTask> wait, TimeSpan timeout, TimeProvider timeProvider, string subject, CancellationToken cancellationToken)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromDays(49)); // the maximum delay of a timer
        }

        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var waitTask = wait(linked.Token); // started before the timer, which may fire immediately
        using var timeoutSource = new CancellationTokenSource(timeout, timeProvider);
        using var registration = timeoutSource.Token.UnsafeRegister(static linked => ((CancellationTokenSource)linked!).Cancel(), linked); // the state is not null
        try
        {
            await waitTask.ConfigureAwait(false);
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested && timeoutSource.IsCancellationRequested)
        {
            var message = string.Create(CultureInfo.InvariantCulture, $"The awaited condition of {subject} was not met within {timeout.TotalSeconds:0.###} s.");
            throw new TimeoutException(WaitReasons.Join(message, WaitReasons.Find(error)), error);
        }
    }
}
