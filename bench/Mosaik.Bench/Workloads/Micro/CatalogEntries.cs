using System.Net;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Micro;

/// <summary>
/// Generates synthetic peer entries of about 300 bytes: an address, two tags and a stream. Their signatures are all zeros, because the
/// measured code runs after verification.
/// </summary>
internal sealed class CatalogEntries
{
    // Keeps the update time within the tolerated clock skew. After this many updates, the start time is incremented instead.
    private const long UpdatesPerStart = 5_000;

    private readonly PeerEntry[] _first;
    private readonly long[] _version;

    public CatalogEntries(int count, NetworkId network, long nowMs)
    {
        NowMs = nowMs;
        _first = new PeerEntry[count];
        _version = new long[count];
        var now = DateTimeOffset.FromUnixTimeMilliseconds(nowMs);
        for (var i = 0; i < count; i++)
        {
            var id = PeerId.FromRawUnchecked(UniqueId.From($"peer {i}").AsSpan());
            var address = new EndpointAddress(id, new TransportAddress.Ip(IPAddress.Parse("192.0.2.7"), 4433));
            _first[i] = PeerEntry.Create(network, address, new PeerVersion(nowMs, nowMs))
                .AddTags(now, Tag.From("validator"), Tag.From("region-1"))
                .AddStreams(now, StreamId.From($"stream {i % 100}"));
        }
    }

    public long NowMs { get; }

    public int Count => _first.Length;

    public PeerId IdOf(int index) => _first[index].Id;

    /// <summary>Returns the peer's next entry, in which only the version has changed.</summary>
    public SignedPeerEntry KeepAlive(int index) => Signed(_first[index].WithVersion(Next(index)));

    /// <summary>Returns the peer's next entry, alternately with and without an extra tag.</summary>
    public SignedPeerEntry Changed(int index)
    {
        var version = Next(index);
        var entry = version.Update % 2 == 0 ? _first[index] : _first[index].AddTags(DateTimeOffset.UnixEpoch, Tag.From("leader"));
        return Signed(entry.WithVersion(version));
    }

    private PeerVersion Next(int index)
    {
        var n = ++_version[index];
        return new PeerVersion(NowMs + (n / UpdatesPerStart), NowMs + (n % UpdatesPerStart));
    }

    private static SignedPeerEntry Signed(PeerEntry entry)
    {
        var bytes = new byte[entry.Bytes.Length + Signature.Length];
        entry.Bytes.CopyTo(bytes);
        return new SignedPeerEntry(bytes, entry.Layout, default, default);
    }
}
