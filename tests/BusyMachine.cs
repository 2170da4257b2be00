using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Mosaik.Tests;

/// <summary>What tests on the real clock may expect of a machine that does other work at the same time.</summary>
internal static class BusyMachine
{
    /// <summary>
    /// How long a test waits for what has to happen. It is no measurement: only what hangs takes so long.
    /// </summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

    /// <summary>Asks less and less often, up to four times a second, where nothing tells of a change.</summary>
    /// <exception cref="TimeoutException">It is not so within <see cref="Patience"/>.</exception>
    public static async Task UntilAsync(Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        var watch = Stopwatch.StartNew();
        for (var pause = 20; !await condition(); pause = Math.Min(pause * 2, 250))
        {
            if (watch.Elapsed > Patience)
                throw new TimeoutException($"Never: {what}");
            await Task.Delay(pause);
        }
    }

    /// <inheritdoc cref="UntilAsync(Func{Task{bool}}, string)"/>
    public static Task UntilAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string what = "") =>
        UntilAsync(() => Task.FromResult(condition()), what);
}
