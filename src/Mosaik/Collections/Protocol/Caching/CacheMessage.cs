using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// The only message of a cache, for all other nodes or for one. Its values and the marks of the writes that its sender knows are of the same
/// moment.
/// </summary>
internal sealed class CacheMessage
{
    /// <summary>The sender as a writer.</summary>
    public ulong From { get; init; }

    /// <summary>Its <see cref="CacheClock"/>; no stamp in the message is later.</summary>
    public long Clock { get; init; }

    /// <summary>How many values it has.</summary>
    public int Values { get; init; }

    /// <summary>It waits to hear that its writes have arrived.</summary>
    public bool WantsReceipt { get; set; }

    /// <summary>Its writes that it cannot repeat.</summary>
    public WriteMark Lost { get; set; }

    /// <summary>Its writes before those of this message.</summary>
    public WriteMark Before { get; set; }

    /// <summary>Its writes with those of this message.</summary>
    public WriteMark After { get; set; }

    public List<WriterNews> Writers { get; } = [];

    /// <summary>What it has for the keys of these writes.</summary>
    public List<CacheRecord> Writes { get; } = [];

    /// <summary>Sliding entries that it has read.</summary>
    public List<CacheRenewal> Renewals { get; } = [];

    public List<CacheQuestion> Questions { get; } = [];

    public List<CacheAnswer> Answers { get; } = [];

    public List<CacheRequest> Requests { get; } = [];

    public CachePage? Page { get; set; }

    /// <summary>Whether the message has the properties below. Nodes of the first releases neither send nor read them.</summary>
    public bool IsExtended { get; set; }

    /// <summary>The writer that the message is for, or 0 if it is for all.</summary>
    public ulong To { get; set; }

    /// <summary>The node of <see cref="To"/>. It is not encoded.</summary>
    public PeerId? Recipient { get; set; }

    /// <summary>The clock of the latest message that the sender has received from <see cref="To"/>.</summary>
    public long Echo { get; set; }

    /// <summary>Whether <see cref="Writers"/> lists at most the recipient, so that the size does not depend on the number of nodes.</summary>
    public bool IsBrief { get; set; }

    /// <summary>Whether the sender has large values to send.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>Writes that name no whole key. A message has either these or <see cref="Writes"/>.</summary>
    public List<CacheInvalidation> Invalidations { get; } = [];

    public CacheChunk? Chunk { get; set; }

    /// <summary>The record that <see cref="Chunk"/> has completed, once it is reassembled and validated. It is not encoded.</summary>
    public CacheRecord? Assembled { get; set; }

    /// <summary>Whether it is more than a heartbeat or an acknowledgement.</summary>
    public bool HasData => After != Before || Chunk is not null || Page is not null || Answers.Count > 0;

    /// <summary>What the sender says of a writer; the default if nothing.</summary>
    public WriterNews KnownOf(ulong writer)
    {
        foreach (var news in Writers)
        {
            if (news.Id == writer)
                return news;
        }

        return default;
    }
}

/// <summary>The writes of another writer that the sender has taken into account, and whether it hears that one.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriterNews(ulong Id, WriteMark Known, bool IsHeard);

/// <summary>An entry as it travels. Its times count from the clock of the message.</summary>
/// <param name="Key">The key.</param>
/// <param name="Version">Its last write.</param>
/// <param name="Value">Null = removed, or not sent.</param>
/// <param name="Lifetime">What is left of it.</param>
/// <param name="Sliding">How long it stays without being read; zero = as long as it lives.</param>
/// <param name="Idle">How long it has not been read, if it is sliding.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRecord(
    byte[] Key, CacheVersion Version, byte[]? Value = null, TimeSpan Lifetime = default, TimeSpan Sliding = default, TimeSpan Idle = default)
{
    /// <summary>About what its numbers take on the wire.</summary>
    public const int Overhead = 32;

    public int Bytes => Overhead + Key.Length + (Value?.Length ?? 0);

    /// <summary>An entry that lives, with its value.</summary>
    public static CacheRecord Of(CacheEntry entry, TimeSpan now)
    {
        // A reader on another thread may be ahead of this moment.
        var idle = entry.Sliding == TimeSpan.Zero ? 0 : Math.Max(0, (now - entry.UsedAt).Ticks);
        return new CacheRecord(entry.Key, entry.Version, entry.Value, entry.EndsAt - now, entry.Sliding, TimeSpan.FromTicks(idle));
    }
}

/// <summary>A record whose value is the part at <paramref name="Offset"/> of a value of <paramref name="Length"/> bytes.</summary>
internal sealed record CacheChunk(CacheRecord Record, int Offset, int Length);

/// <summary>A read of a sliding entry. It is no write: it cannot bring back what was removed.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRenewal(byte[] Key, CacheVersion Version);

/// <summary>A <see cref="Lookup"/> as it travels.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheQuestion(long Id, byte[] Key, long Claim);

/// <summary>The value that was asked for; or none, and whether the sender comes first in making it.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheAnswer(ulong To, long Id, bool IsBusy, CacheRecord? Record);

/// <summary>Asks one writer for the page of a copy with a number, or else to repeat its writes behind that number.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRequest(ulong To, bool IsForPage, long Number);

/// <summary>A part of all values of the sender; page 0 begins anew.</summary>
internal sealed record CachePage(ulong To, long Number, bool IsLast, List<CacheRecord> Records);
