using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>The consumers that one node lists for a stream.</summary>
/// <param name="Peer">The node.</param>
/// <param name="OrdinaryCount">The number of consumers that subscribe to every producer.</param>
/// <param name="SelectiveCount">The number of consumers whose access rules may reject a producer.</param>
/// <param name="Fingerprint">A hash that changes whenever those rules are known to have new inputs.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ListedConsumers(PeerId Peer, int OrdinaryCount, int SelectiveCount, UniqueId Fingerprint);

/// <summary>
/// Remembers the selective consumers for which this node's producers have waited in vain (docs/protocol/streams.md#the-first-message). A consumer
/// rejects a producer silently, so it would otherwise delay a producer each time that the application creates it again. Not thread-safe.
/// </summary>
/// <param name="maxWait">The total wait after which a consumer is no longer expected.</param>
internal sealed class AbsentConsumersCore(TimeSpan maxWait)
{
    public const int MaxCount = 4096;

    private readonly Dictionary<(StreamId Stream, PeerId Peer), (UniqueId Fingerprint, int Count, TimeSpan Waited)> _absences = [];

    /// <summary>Returns how many of a node's consumers a new producer still waits for after <paramref name="waited"/>.</summary>
    public int CountExpected(StreamId stream, ListedConsumers listed, TimeSpan waited = default)
    {
        if (waited >= maxWait)
            return listed.OrdinaryCount;
        var absence = _absences.GetValueOrDefault((stream, listed.Peer));
        var absentCount = absence.Fingerprint == listed.Fingerprint && absence.Waited >= maxWait ? absence.Count : 0;
        return listed.OrdinaryCount + listed.SelectiveCount - absentCount;
    }

    /// <summary>Records the end of a new producer's wait. The waits add up, because a producer may be disposed before its wait is over.</summary>
    public void OnWaitEnded(StreamId stream, ListedConsumers listed, int arrivalCount, TimeSpan waited)
    {
        var count = Math.Min(listed.SelectiveCount, listed.OrdinaryCount + listed.SelectiveCount - arrivalCount);
        if (_absences.Remove((stream, listed.Peer), out var earlier) && earlier.Fingerprint == listed.Fingerprint)
            (count, waited) = (Math.Min(count, earlier.Count), waited + earlier.Waited);
        if (count <= 0)
            return;
        if (_absences.Count == MaxCount)
            _absences.Clear(); // a forgotten absence costs only one more wait
        _absences.Add((stream, listed.Peer), (listed.Fingerprint, count, waited));
    }

    /// <summary>Records a subscription that has arrived after the wait, which shows that an absent consumer was only slow.</summary>
    public void OnLateArrival(StreamId stream, PeerId peer) => _absences.Remove((stream, peer));
}
