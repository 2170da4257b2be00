using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Mosaik.Tests;

/// <summary>Timeouts and polling for tests that use the real clock and may run on a loaded machine.</summary>
internal static class BusyMachine
{
    /// <summary>How long a test waits for an expected event. It is not a performance limit: only a hang takes this long.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Polls a condition that has no change notification. The interval doubles up to 250 ms.</summary>
    /// <exception cref="TimeoutException">The condition is still false after <see cref="Timeout"/>.</exception>
    public static async Task UntilAsync(Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var watch = Stopwatch.StartNew();
        for (var pause = 20; !await condition(); pause = Math.Min(pause * 2, 250))
        {
            if (watch.Elapsed > Timeout)
                throw new TimeoutException($"Never: {what}");
            await Task.Delay(pause);
        }
    }

    /// <inheritdoc cref="UntilAsync(Func{Task{bool}}, string)"/>
    public static Task UntilAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        UntilAsync(() => Task.FromResult(condition()), what);
}
