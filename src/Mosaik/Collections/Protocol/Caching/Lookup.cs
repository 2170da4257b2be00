namespace Mosaik.Collections.Protocol.Caching;

/// <summary>The question to the other nodes for a key that has no value here. All callers that want it meanwhile share it.</summary>
/// <param name="id">What answers name.</param>
/// <param name="key">The key.</param>
/// <param name="claim">When this node began to want to make the value if nobody has it; 0 = it does not.</param>
/// <param name="beat">When it was first asked.</param>
internal sealed class Lookup(long id, byte[] key, long claim, long beat)
{
    public long Id => id;

    public byte[] Key => key;

    public long Claim => claim;

    public long BeganAt { get; } = beat;

    public LookupState State { get; set; }

    /// <summary>The entry, once it is <see cref="LookupState.Found"/>.</summary>
    public CacheEntry? Entry { get; set; }

    /// <summary>The stamp of the moment when making began, which the value gets: what was written since then wins.</summary>
    public long MakingSince { get; set; }

    /// <summary>Who has said that it neither has the value nor is going to make it.</summary>
    public List<ulong> Declined { get; } = [];

    /// <summary>Who has said in this round that it makes the value, or comes first.</summary>
    public List<ulong> Busy { get; } = [];

    /// <summary>The beat at which this round began.</summary>
    public long RoundAt { get; set; } = beat;

    /// <summary>Whether the question waits to be sent.</summary>
    public bool IsDue { get; set; }
}

/// <summary>Where a <see cref="Lookup"/> stands.</summary>
internal enum LookupState
{
    /// <summary>Answers are awaited.</summary>
    Asking,

    /// <summary>There is a value.</summary>
    Found,

    /// <summary>Nobody has one.</summary>
    Missing,

    /// <summary>Nobody has one, and this node is to make it.</summary>
    Making,

    /// <summary>The key was written while its value was being made, which may therefore be out of date and is not kept.</summary>
    Overtaken,
}
