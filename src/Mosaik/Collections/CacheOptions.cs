using Mosaik.Collections.Protocol.Caching;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Settings of a cache on one node. They may differ from node to node. Immutable; <c>with</c> makes a changed copy.</summary>
public sealed record CacheOptions
{
    private const int LeastBytes = 4096;

    /// <summary>
    /// The memory of this node's entries: their encoded keys and values, and 224 bytes each. Default 128 MiB. What is read least goes first.
    /// One entry may have a quarter of it, and 16 MiB at most.
    /// </summary>
    public long MaxBytes { get; init; } = 128L * 1024 * 1024;

    /// <summary>How long an entry lives whose write names no lifetime; by default until its room is needed.</summary>
    public TimeSpan Lifetime { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>
    /// How long the asynchronous methods wait for a node that does not answer, before they go on without it; default 1 s. Counted in
    /// quarters of a second.
    /// </summary>
    public TimeSpan AnswerTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long <c>GetOrAddAsync</c> waits for another node that makes the value, before it makes one too; default 30 s.</summary>
    public TimeSpan MakeTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// When this node has missed writes and cannot get them: over which time it forgets the entries that they may have changed, so that
    /// not all are made anew at once; default 5 s.
    /// </summary>
    public TimeSpan ForgetWithin { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Tickets that other nodes must have to share the cache with this one, one for each validator; by default none.</summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the cache counts for <see cref="Network.CheckReadiness()"/> and the health checks of a host. The default is true.
    /// The first handle that this node opens decides.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// How values are serialized; null (the default) = <see cref="NetworkOptions.Format"/>. Keys always use postcard. Only nodes that use
    /// the same format share the cache.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.AtLeast(MaxBytes, LeastBytes);
        OptionCheck.Require(Lifetime > TimeSpan.Zero || Lifetime == Timeout.InfiniteTimeSpan, nameof(Lifetime), "must be longer than zero, or infinite");
        OptionCheck.PositiveUpTo(1, AnswerTimeout);
        OptionCheck.PositiveUpTo(1, MakeTimeout);
        OptionCheck.Require(ForgetWithin >= TimeSpan.Zero && ForgetWithin <= TimeSpan.FromDays(1), nameof(ForgetWithin), "must be from zero to one day");
        OptionCheck.NoNulls(Tickets);
    }

    internal CacheSettings ToSettings() => new()
    {
        MaxBytes = MaxBytes,
        AnswerBeats = CacheSettings.BeatsOf(AnswerTimeout),
        MakeBeats = CacheSettings.BeatsOf(MakeTimeout),
        ForgetWithin = ForgetWithin,
    };
}
