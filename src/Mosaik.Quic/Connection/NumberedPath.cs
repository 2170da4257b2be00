using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Connection;

/// <summary>
/// All that belongs to one path id: packet numbers, losses, connection ids, addresses and datagram size. A connection without
/// multipath has path 0 alone.
/// </summary>
/// <remarks>
/// With several paths each one is judged by what comes back on it. It is <em>proved</em> when its address has answered once, and
/// <em>doubted</em> from some trouble on until something that was sent after that is acknowledged.
/// </remarks>
internal sealed class NumberedPath(
    uint id, LevelState application, LossDetector loss, ConnectionIds ids, PathSet addresses, DatagramSizes sizes, DatagramBuilder builder)
{
    private ulong _doubtedFrom;     // the first packet number that can end the doubt
    private (ulong Generation, ulong From) _keys;

    /// <summary>Its number; the handshake is on path 0.</summary>
    public uint Id { get; } = id;

    /// <summary>Its 1-RTT packets.</summary>
    public LevelState Application { get; } = application;

    /// <summary>Its round trips, window and losses.</summary>
    public LossDetector Loss { get; } = loss;

    /// <summary>The connection ids of both ends for it.</summary>
    public ConnectionIds Ids { get; } = ids;

    /// <summary>Where it leads; that may change as in RFC 9000 §9.</summary>
    public PathSet Addresses { get; } = addresses;

    /// <summary>How large its datagrams may be.</summary>
    public DatagramSizes Sizes { get; } = sizes;

    /// <summary>Makes its datagrams.</summary>
    public DatagramBuilder Builder { get; } = builder;

    /// <summary>Whether the peer has shown to be at its address, once.</summary>
    public bool IsProved { get; set; } = id == 0;

    /// <summary>Since when it may not deliver any more; null while it does.</summary>
    public TimeSpan? DoubtedSince { get; private set; }

    /// <summary>Whether data can be trusted to it.</summary>
    public bool IsHealthy => IsProved && DoubtedSince is null;

    /// <summary>When it last had a packet of the peer.</summary>
    public TimeSpan HeardAt { get; set; }

    /// <summary>The same, or when it was last due for a PING.</summary>
    public TimeSpan QuietSince { get; set; }

    /// <summary>Whether it has been quiet for so long that the peer is to be made to answer on it.</summary>
    public bool IsPingDue { get; set; }

    /// <summary>Whether the peer has given an id for it.</summary>
    public bool CanSend => !Ids.Remote.Current.IsEmpty;

    /// <summary>What was sent so far may not arrive.</summary>
    public void Doubt(TimeSpan now)
    {
        DoubtedSince ??= now;
        _doubtedFrom = Application.Space.NextPacketNumber;
    }

    /// <summary>The peer has acknowledged packets up to this one.</summary>
    public void OnAcknowledged(ulong largest, OneRttKeys keys)
    {
        if (largest >= _doubtedFrom)
            DoubtedSince = null;
        // Which packet was the first with new keys is not noted, so that sealing costs nothing: all from now on have them for sure.
        if (_keys.Generation != keys.WriteGeneration)
            _keys = (keys.WriteGeneration, Application.Space.NextPacketNumber);
        else if (largest >= _keys.From)
            keys.OnWritePhaseAcknowledged();
    }
}
