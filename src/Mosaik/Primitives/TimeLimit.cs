using System.Globalization;

namespace Mosaik.Primitives;

/// <summary>What all conditions do that are awaited for a limited time, by the clock of their node.</summary>
internal static class TimeLimit
{
    /// <summary>Runs a wait, and cancels it when the time is over.</summary>
    /// <param name="wait">The wait.</param>
    /// <param name="timeout">The limit. With zero, what is met already passes.</param>
    /// <param name="time">The clock.</param>
    /// <param name="subject">What the condition is about, for the message: "stream prices".</param>
    /// <param name="cancellationToken">Of the caller.</param>
    /// <exception cref="TimeoutException">The time was over first.</exception>
    public static async ValueTask WaitAsync(
        Func<CancellationToken, ValueTask> wait, TimeSpan timeout, TimeProvider time, string subject, CancellationToken cancellationToken)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromDays(49)); // what timers can count
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var waiting = wait(end.Token); // before the clock runs
        using var limit = new CancellationTokenSource(timeout, time);
        using var ending = limit.Token.UnsafeRegister(static end => ((CancellationTokenSource)end!).Cancel(), end); // given right here
        try
        {
            await waiting.ConfigureAwait(false);
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested && limit.IsCancellationRequested)
        {
            throw new TimeoutException(
                string.Create(CultureInfo.InvariantCulture,
                    $"The awaited condition of {subject} was not met within {timeout.TotalSeconds:0.###} s."),
                error);
        }
    }
}
