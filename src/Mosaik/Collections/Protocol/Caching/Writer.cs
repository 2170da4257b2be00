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

    /// <summary>For how many beats announced writes have stayed away.</summary>
    public int StalledFor { get; set; }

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

    /// <summary>How many values it has.</summary>
    public int Values { get; set; }

    /// <summary>Whether it has ever been a member.</summary>
    public bool WasMember { get; set; }

    /// <summary>Whether it can answer, and is waited for.</summary>
    public bool IsMember => HeardAt is not null && HearsUs;
}
