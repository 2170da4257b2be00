using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>A cache on one node, from its opening to its end, as this node knows it. A node that starts again is another writer.</summary>
internal sealed class Writer(ulong id)
{
    public ulong Id => id;

    /// <summary>Its node; null while only others have told of it.</summary>
    public PeerId? Node { get; set; }

    /// <summary>Its writes that this node has taken into account: by hearing them, or by doubting what they may have changed.</summary>
    public WriteMark Known { get; set; }

    /// <summary>Its writes that anybody has told of.</summary>
    public WriteMark Announced { get; set; }

    /// <summary>Its last write of which this node has kept no trace.</summary>
    public long Dropped { get; set; }

    /// <summary>For how many beats announced writes have been missing, apart from <see cref="ReconnectingFor"/>.</summary>
    public int StalledFor { get; set; }

    /// <summary>For how many beats announced writes have been missing while requests for them could not reach it.</summary>
    public int ReconnectingFor { get; set; }

    /// <summary>It is to be asked for the writes behind <see cref="Known"/>.</summary>
    public bool OwesWrites { get; set; }

    /// <summary>It was asked for them in this beat.</summary>
    public bool WasAsked { get; set; }

    /// <summary>The beat of its last message; null = it has fallen silent.</summary>
    public long? HeardAt { get; set; }

    /// <summary>Whether it says that it hears this node.</summary>
    public bool HearsUs { get; set; }

    /// <summary>How many of this node's writes it knows.</summary>
    public long Confirmed { get; set; }

    /// <summary>How many valid values it has.</summary>
    public int Values { get; set; }

    /// <summary>Whether it has ever been a member.</summary>
    public bool WasMember { get; set; }

    /// <summary>Whether it can answer, and is waited for.</summary>
    public bool IsMember => HeardAt is not null && HearsUs;

    /// <summary>Whether this node has decided whether to copy its values, since it first appeared or returned from a long silence.</summary>
    public bool IsCompared { get; set; }

    /// <summary>Whether it is known to have closed, so that it serves no stale values.</summary>
    public bool HasLeft { get; set; }

    /// <summary>Whether it reads <see cref="CacheMessage.IsExtended">extended</see> messages.</summary>
    public bool IsExtended { get; set; }

    /// <summary>The clock of its latest message.</summary>
    public long Clock { get; set; }

    /// <summary>The clock of the latest message of this node that it has received.</summary>
    public long Echo { get; set; }

    /// <summary>The beat at which <see cref="Echo"/> or <see cref="Confirmed"/> last advanced, or its data last arrived.</summary>
    public long ProgressAt { get; set; }

    /// <summary>Whether it has sent writes since this node's last message to it.</summary>
    public bool HasUnacknowledged { get; set; }

    /// <summary>Whether a message to it is queued.</summary>
    public bool IsDue { get; set; }

    /// <summary>Its questions that await an answer.</summary>
    public Queue<CacheQuestion> Questions { get; } = [];

    /// <summary>The number of large values that are queued for it alone.</summary>
    public int Transfers { get; set; }

    /// <summary>Whether it has large values to send, which may delay the pages of a copy.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>Stops waiting for it until its next message, unless it is merely busy and still works through this node's messages.</summary>
    public void SuspectIfStalled(long beat, int timeoutBeats)
    {
        if (beat - ProgressAt > timeoutBeats)
            HeardAt = null;
    }
}
