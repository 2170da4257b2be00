using System.Runtime.InteropServices;

namespace Mosaik.Quic.Turns;

/// <summary>Limits the event loop work that a thread does while it holds the driver lock.</summary>
/// <param name="Time">The time after which the remaining work is scheduled on another thread.</param>
/// <param name="Batches">The number of datagram batches sent before received datagrams and posted work are processed again.</param>
/// <param name="Passes">How often the thread rechecks for newly posted work before scheduling another thread.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TurnBudget(TimeSpan Time, int Batches, int Passes)
{
    /// <summary>
    /// For receive, timer and scheduler threads, which continue until no work is left. The time limit lets a receive thread return to its
    /// socket.
    /// </summary>
    public static readonly TurnBudget DriverThread = new(TimeSpan.FromMicroseconds(500), 8, int.MaxValue);

    /// <summary>
    /// For application threads: enough to send the thread's own batch and check for more, in about the time it takes to wake another
    /// thread.
    /// </summary>
    public static readonly TurnBudget ApplicationThread = new(TimeSpan.FromMicroseconds(100), 2, 3);
}
