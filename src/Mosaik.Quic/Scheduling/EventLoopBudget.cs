using System.Runtime.InteropServices;

namespace Mosaik.Quic.Scheduling;

/// <summary>Limits the event loop work that a thread does while it holds the endpoint's lock.</summary>
/// <param name="MaxTime">The time after which the remaining work is scheduled on another thread.</param>
/// <param name="MaxBatches">The number of datagram batches sent before received datagrams and posted work are processed again.</param>
/// <param name="MaxPasses">The number of times that the thread checks for newly posted work before it schedules another thread.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EventLoopBudget(TimeSpan MaxTime, int MaxBatches, int MaxPasses)
{
    /// <summary>
    /// The budget for receive, timer and scheduler threads, which may make any number of passes. The time limit ensures that a receive
    /// thread soon reads from its socket again.
    /// </summary>
    public static readonly EventLoopBudget DriverThread = new(TimeSpan.FromMicroseconds(500), 8, int.MaxValue);

    /// <summary>
    /// The budget for application threads. It is enough to send the thread's own data and check for more. The time limit is about the time
    /// needed to wake another thread.
    /// </summary>
    public static readonly EventLoopBudget ApplicationThread = new(TimeSpan.FromMicroseconds(100), 2, 3);
}
