namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Notices whether the calling code has thrown an exception since a given moment. .NET does not tell <c>Dispose</c> that an exception is
/// leaving a <c>using</c> block, and an error from <c>Dispose</c> would replace that exception.
/// </summary>
internal static class ThrownExceptions
{
    // The flow's number survives an await in an earlier disposal. The thread's number survives the exit from an async method that has not
    // yet yielded, for which the runtime may restore the caller's flow without throwing again.
    private static readonly AsyncLocal<long> LastInFlow = new();

    [ThreadStatic]
    private static long LastOnThread;

    private static long Count;
    private static int IsListening;

    /// <summary>Returns the current moment for <see cref="HasCallerThrownSince"/>.</summary>
    public static long Mark()
    {
        if (Interlocked.Exchange(ref IsListening, 1) == 0)
            AppDomain.CurrentDomain.FirstChanceException += static (_, _) => LastInFlow.Value = LastOnThread = Interlocked.Increment(ref Count);
        return Interlocked.Read(ref Count);
    }

    /// <summary>The result is also true if that exception has been caught.</summary>
    public static bool HasCallerThrownSince(long mark) => Math.Max(LastInFlow.Value, LastOnThread) > mark;
}
