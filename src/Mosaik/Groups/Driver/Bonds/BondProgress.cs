using Mosaik.Groups.Protocol.Bonds;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Tracks whether large messages on a bond (the connection to another member) are making progress. The bond's reader and writer report
/// progress, and the group's event loop polls for it.
/// </summary>
internal sealed class BondProgress(ConsensusOptions options, GroupLoop loop)
{
    private int _hasProgress;

    /// <summary>The progress of the incoming message. Only the reader uses it.</summary>
    public MessageProgress Inbound { get; } = new(options);

    /// <summary>The progress of the outgoing message. Only the writer uses it.</summary>
    public MessageProgress Outbound { get; } = new(options);

    /// <summary>Records progress in either direction, and wakes the group's loop.</summary>
    public void OnProgress()
    {
        Volatile.Write(ref _hasProgress, 1);
        loop.Wake();
    }

    /// <summary>Returns whether there was progress since the last call.</summary>
    public bool ReadAndReset() => Volatile.Read(ref _hasProgress) != 0 && Interlocked.Exchange(ref _hasProgress, 0) != 0;
}
