using System.Buffers;
using System.Buffers.Binary;
using System.Text.Json;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Checks all test vectors in <c>discovery.json</c>.</summary>
public sealed class DiscoveryVectorTests
{
    private static readonly VectorFile File = VectorFile.Load("discovery.json");

    private static readonly PeerId UnknownPeer = SecretKey.FromText("stranger").PeerId;

    [Fact]
    public void Every_category_is_tested()
    {
        string[] walked =
        [
            "entry", "entry-digest", "entry-signature", "entry-signed", "announce", "gossip-message-id", "version",
            "version-short", "version-next", "version-compare", "ticket", "ticket-encoding", "ticket-map", "sync-frame",
            "sync-frame-decode", "ping-frame", "departure-hash", "signed-reject", "upsert", "gossip-drift",
            "departure-decision", "rtt", "announce-delay",
        ];
        Assert.Empty(File.Categories.Except(walked));
    }

    [Fact]
    public void Entries()
    {
        foreach (var v in File.Of("entry"))
        {
            var entry = TestEntries.FromInputs(v.Inputs);
            AssertBytes(v, v.Expected, entry.Bytes.Span);
            Assert.Equal(v.Json.GetProperty("length").GetInt32(), entry.Bytes.Length);
            // Every field must round-trip.
            var signed = entry.Sign(SecretKey.FromSeed(v.Bytes("seed")));
            Assert.True(SignedPeerEntry.TryDecode(signed.Bytes.Span, out var decoded), v.Name);
            Assert.Equal(entry, decoded.Entry);
            Assert.Equal(entry.Address, decoded.Entry.Address);
            Assert.Equal(entry.Tags, decoded.Entry.Tags);
            Assert.Equal(entry.Streams, decoded.Entry.Streams);
            Assert.Equal(entry.Groups, decoded.Entry.Groups);
            Assert.Equal(entry.Tickets, decoded.Entry.Tickets);
            Assert.Equal(v.Text("protocol"), decoded.Entry.ProtocolVersion);
            Assert.Equal(NetworkId.From(v.Text("network")), decoded.NetworkId);
        }
    }

    [Fact]
    public void Digests_and_signatures()
    {
        foreach (var v in File.Of("entry-digest"))
            AssertBytes(v, v.Expected, TestEntries.OfVector(v.Text("entry")).Digest.AsSpan());
        foreach (var v in File.Of("entry-signature"))
        {
            var signed = TestEntries.OfVector(v.Text("entry")).Sign(SecretKey.FromSeed(v.Bytes("seed")));
            AssertBytes(v, v.Expected, signed.Signature.ToByteArray());
        }
        foreach (var v in File.Of("entry-signed"))
        {
            var signed = TestEntries.SignedOfVector(v.Text("entry"));
            AssertBytes(v, v.Expected, signed.Bytes.Span);
            Assert.True(SignedPeerEntry.TryDecode(v.Expected, out var decoded), v.Name);
            Assert.Equal(signed, decoded);
            var converter = new SignedPeerEntryPostcardConverter();
            AssertBytes(v, v.Expected, converter.Encode(signed));
            Assert.Equal(PostcardError.None, converter.TryDecode(v.Expected, out _).Error);
        }
    }

    [Fact]
    public void Announcements()
    {
        foreach (var v in File.Of("announce"))
        {
            var content = v.Text("variant") == "OwnEntryUpdate" ? OwnEntryUpdate(v) : GracefulDeparture(v);
            AssertBytes(v, v.Expected, content);
            Assert.Equal(v.Json.GetProperty("length").GetInt32(), content.Length);
        }
        foreach (var v in File.Of("gossip-message-id"))
            AssertBytes(v, v.Expected, UniqueId.Hash(File[v.Text("content")].Expected).AsSpan());
    }

    [Fact]
    public void Departure_hashes()
    {
        foreach (var v in File.Of("departure-hash"))
        {
            var id = SecretKey.FromSeed(v.Bytes("seed")).PeerId;
            AssertBytes(v, v.Expected, Departure.ComputeDigest(id, Version(v), v.Int64("timestampMs")).AsSpan());
        }
    }

    [Fact]
    public void Versions()
    {
        foreach (var v in File.Of("version"))
        {
            var version = Version(v);
            AssertBytes(v, v.Expected, Encode(version));
            var reader = new PostcardReader(v.Expected);
            Assert.True(PeerVersion.TryRead(ref reader, out var decoded) && reader.IsAtEnd, v.Name);
            Assert.Equal(version, decoded);
            Assert.Equal(v.Json.GetProperty("text").GetString(), version.ToString());
        }
        foreach (var v in File.Of("version-short"))
            Assert.Equal(v.ExpectedText, Version(v).ToShortString());
        foreach (var v in File.Of("version-next"))
        {
            var highWater = new PeerVersion(v.Int64("start"), v.Int64("highWaterUpdate"));
            Assert.Equal(v.ExpectedText, highWater.GetNext(v.Int64("nowMs")).ToString());
        }
        foreach (var v in File.Of("version-compare"))
        {
            var expected = v.ExpectedResult.GetInt32();
            PeerVersion left = Version(v.Inputs.GetProperty("left")), right = Version(v.Inputs.GetProperty("right"));
            Assert.Equal(expected, Math.Sign(left.CompareTo(right)));
            Assert.Equal(expected > 0, left.IsNewerThan(right));
        }
    }

    [Fact]
    public void Tickets()
    {
        foreach (var v in File.Of("ticket"))
            AssertBytes(v, v.Expected, new Ticket(v.Text("class"), v.Bytes("data")).Id.AsSpan());
        foreach (var v in File.Of("ticket-encoding"))
        {
            var ticket = new Ticket(v.Text("class"), v.Bytes("data"));
            // In an encoded entry, a ticket follows its map key.
            var entry = TestEntries.MakeUnsigned(1, 1, 1).AddTicket(default, ticket);
            AssertBytes(v, v.Expected, entry.Bytes.Span[(entry.Layout.TicketsStart + UniqueId.Length)..]);
        }
        foreach (var v in File.Of("ticket-map"))
        {
            var writer = new PostcardWriter([]);
            PeerEntry.WriteTickets(ref writer, TestEntries.TicketMap(v.Inputs));
            AssertBytes(v, v.Expected, writer.Written);
            writer.Dispose();
        }
    }

    [Fact]
    public void Sync_frames()
    {
        foreach (var v in File.Of("sync-frame"))
        {
            SignedPeerEntry[] entries = [.. v.Inputs.GetProperty("entries").EnumerateArray().Select(EntryOf)];
            var payload = new ArrayBufferWriter<byte>();
            CatalogSnapshot.Codec.Instance.Encode(CatalogSnapshot.FromSorted(entries), payload);
            AssertBytes(v, v.Expected, Frame(payload.WrittenSpan));
            Assert.True(Scan(v.Expected, out var scan), v.Name);
            Assert.Equal(entries.Length, scan.Candidates.Count + scan.Rejections.Count);
            SignedPeerEntry[] verified = [.. scan.Candidates.Select(Verify).OfType<SignedPeerEntry>()];
            Assert.Equal(entries.Where(e => e.NetworkId == TestEntries.Network), verified);
        }
    }

    [Fact]
    public void Sync_frames_that_are_only_decoded()
    {
        foreach (var v in File.Of("sync-frame-decode"))
        {
            Assert.True(Scan(v.Bytes("bytes"), out var scan), v.Name);
            PeerId[] accepted = [.. scan.Candidates.Select(Verify).OfType<SignedPeerEntry>().Select(e => e.Id)];
            PeerId[] expected = v.ExpectedResult.GetString() switch
            {
                "accepted" => [.. scan.Candidates.Select(c => c.Id)],
                "EB accepted, second entry dropped (signature)" => [TestEntries.OfVector("EB").Id],
                var text => throw new NotSupportedException(text),
            };
            Assert.Equal(expected, accepted);
            Assert.NotEmpty(accepted);
        }
    }

    [Fact]
    public void Ping_frames()
    {
        foreach (var v in File.Of("ping-frame"))
        {
            var payload = v.Text("role") switch
            {
                "request" => default,
                "response" => TestEntries.SignedOfVector(v.Text("entry")).Bytes.Span,
                var role => throw new NotSupportedException(role),
            };
            AssertBytes(v, v.Expected, Frame(payload));
        }
    }

    [Fact]
    public void Signed_entries_that_are_refused()
    {
        foreach (var v in File.Of("signed-reject"))
        {
            var expected = v.ExpectedError switch
            {
                "signature" => EntryFault.Signature,
                "end-of-input" => EntryFault.Malformed,
                "non-canonical" => EntryFault.NotCanonical,
                var error => throw new NotSupportedException(error),
            };
            var fault = SignedPeerEntry.TryDecode(v.Bytes("bytes"), SignatureVerifier.Shared, out var entry);
            Assert.True(expected == fault, $"{v}: {fault}");
            Assert.Null(entry);
            Assert.False(SignedPeerEntry.TryDecode(v.Bytes("bytes"), out _));
            Assert.NotEqual(PostcardError.None, new SignedPeerEntryPostcardConverter().TryDecode(v.Bytes("bytes"), out _).Error);
        }
    }

    [Fact]
    public void Upsert_decisions()
    {
        foreach (var v in File.Of("upsert"))
        {
            var options = new DiscoveryOptions
            {
                PurgeAfter = TimeSpan.FromMilliseconds(v.Int64("purgeAfterMs")),
                MaxTimeDrift = TimeSpan.FromMilliseconds(v.Int64("maxTimeDriftMs")),
            };
            var now = v.Int64("nowMs");
            var incoming = Version(v.Inputs.GetProperty("incoming"));
            PeerVersion? known = v.Inputs.GetProperty("known") is { ValueKind: JsonValueKind.Array } k ? Version(k) : null;
            var network = v.Inputs.GetProperty("sameNetwork").GetBoolean() ? TestEntries.Network : "other-app";

            var store = new CatalogStore(TestEntries.Network, TestEntries.Key(0).PeerId, options);
            // Store the known entry at a time when it was still fresh.
            if (known is { } k2)
                Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, k2.Start, k2.Update), k2.Update));
            if (v.Inputs.GetProperty("tombstoneStart") is { ValueKind: JsonValueKind.String } tombstone)
            {
                store.ApplyDeparture(TestEntries.Key(1).PeerId, new PeerVersion(Vector.Int64(tombstone), now), now, now);
                Assert.True(store.Publish());
            }
            var result = store.Upsert(TestEntries.Make(1, incoming.Start, incoming.Update, network), now);
            Assert.True(v.ExpectedResult.GetString() == result.ToString(), $"{v}: {result}");
            // The precheck gives the same rejection, or null if the signature must be verified.
            var precheck = UpsertRules.Precheck(
                network == TestEntries.Network,
                false,
                incoming,
                known,
                v.Inputs.GetProperty("tombstoneStart") is { ValueKind: JsonValueKind.String } start
                    ? Tombstone.FromDeparture(new PeerVersion(Vector.Int64(start), now), now, now)
                    : null,
                new CatalogTimes(now, options.PurgeAfterMs, options.MaxTimeDriftMs));
            Assert.Equal(result is UpsertResult.New or UpsertResult.Updated ? null : result, precheck);
        }
    }

    [Fact]
    public void Drift_of_gossip()
    {
        foreach (var v in File.Of("gossip-drift"))
        {
            var times = new CatalogTimes(v.Int64("nowMs"), 300_000, v.Int64("maxTimeDriftMs"));
            var accepted = UpsertRules.IsWithinDrift(v.Int64("updateMs"), times);
            Assert.Equal(v.ExpectedResult.GetString(), accepted ? "accept" : "drop");
        }
    }

    [Fact]
    public void Departure_decisions()
    {
        foreach (var v in File.Of("departure-decision"))
        {
            var now = v.Int64("nowMs");
            PeerVersion? known = v.Inputs.GetProperty("known") is { ValueKind: JsonValueKind.Array } k ? Version(k) : null;
            var decision = UpsertRules.EvaluateDeparture(
                Version(v.Inputs.GetProperty("lastVersion")),
                v.Int64("timestampMs"),
                known,
                new CatalogTimes(now, 300_000, v.Int64("maxTimeDriftMs")));
            var expected = v.ExpectedResult.GetString() switch
            {
                "removed" => DepartureDecision.Removed,
                "ignored" => DepartureDecision.Ignored,
                "dropped" => DepartureDecision.Dropped,
                "tombstone-only" => DepartureDecision.TombstoneOnly,
                var text => throw new NotSupportedException(text),
            };
            Assert.True(expected == decision, $"{v}: {decision}");
        }
    }

    [Fact]
    public void Round_trip_times()
    {
        foreach (var v in File.Of("rtt"))
        {
            var samples = v.Inputs.GetProperty("samplesNs");
            long[] all = samples.ValueKind == JsonValueKind.Array
                ? [.. samples.EnumerateArray().Select(Vector.Int64)]
                : [
                    Vector.Int64(samples.GetProperty("first")),
                    .. Enumerable.Repeat(Vector.Int64(samples.GetProperty("then")), samples.GetProperty("count").GetInt32()),
                ];
            var estimate = all.Skip(1).Aggregate(RttEstimate.FromFirstSample(all[0]), (e, sample) => e.WithSample(sample));
            Assert.Equal(Vector.Int64(v.ExpectedResult.GetProperty("srttNs")), estimate.SmoothedNs);
            Assert.Equal(Vector.Int64(v.ExpectedResult.GetProperty("rttvarNs")), estimate.DeviationNs);
        }
    }

    [Fact]
    public void Announce_delays()
    {
        foreach (var v in File.Of("announce-delay"))
        {
            var delay = KeepAliveSchedule.ComputeDelay(
                TimeSpan.FromMilliseconds(v.Int64("intervalMs")),
                v.Inputs.GetProperty("jitter").GetDouble(),
                v.Inputs.GetProperty("uniform01").GetDouble());
            Assert.Equal(v.ExpectedResult.GetDouble(), delay.TotalMilliseconds);
        }
    }

    private static byte[] OwnEntryUpdate(Vector v) => [0, .. TestEntries.SignedOfVector(v.Text("entry")).Bytes.Span];

    private static byte[] GracefulDeparture(Vector v)
    {
        var key = SecretKey.FromSeed(v.Bytes("seed"));
        var departure = Departure.Sign(key, Version(v), v.Text("timestamp"), v.Int64("timestampMs"));
        // Read back from the expected bytes: text, milliseconds and signature survive.
        var reader = new PostcardReader(v.Expected.AsSpan(1));
        Assert.True(Departure.TryRead(ref reader, out var decoded) && reader.IsAtEnd, v.Name);
        Assert.Equal(departure, decoded);
        Assert.True(decoded!.Verify(SignatureVerifier.Shared), v.Name);
        // Locally written timestamps have 3 fractional digits or none.
        if (v.Text("timestamp").Length <= 24)
        {
            var own = Departure.Sign(key, Version(v), DateTimeOffset.FromUnixTimeMilliseconds(v.Int64("timestampMs")));
            Assert.Equal(departure, own);
        }
        var writer = new PostcardWriter(new byte[256]);
        writer.WriteVariant(1);
        departure.Write(ref writer);
        return writer.Written.ToArray();
    }

    private static SignedPeerEntry EntryOf(JsonElement element) => element.ValueKind == JsonValueKind.String
        ? TestEntries.SignedOfVector(element.GetString()!)
        : TestEntries.FromInputs(element).Sign(SecretKey.FromSeed(Convert.FromHexString(element.GetProperty("seed").GetString()!)));

    private static bool Scan(byte[] frame, out SnapshotScan scan)
    {
        Assert.Equal(frame.Length - 4, BinaryPrimitives.ReadInt32BigEndian(frame));
        var state = new CatalogState
        {
            Network = TestEntries.Network,
            LocalId = TestEntries.Key(0).PeerId,
            Options = new DiscoveryOptions(),
        };
        return SnapshotScan.TryScan(
            frame.AsMemory(4), state, static _ => true, UnknownPeer, 1760000001000, out scan, out var _);
    }

    private static SignedPeerEntry? Verify(ParsedPeerEntry candidate)
    {
        candidate.Verify(SignatureVerifier.Shared, out var entry);
        return entry;
    }

    private static byte[] Frame(ReadOnlySpan<byte> payload)
    {
        var frame = new byte[4 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame, payload.Length);
        payload.CopyTo(frame.AsSpan(4));
        return frame;
    }

    private static byte[] Encode(PeerVersion version)
    {
        var writer = new PostcardWriter(new byte[32]);
        version.Write(ref writer);
        return writer.Written.ToArray();
    }

    private static PeerVersion Version(Vector v) => new(v.Int64("start"), v.Int64("update"));

    private static PeerVersion Version(JsonElement pair) => new(Vector.Int64(pair[0]), Vector.Int64(pair[1]));

    private static void AssertBytes(Vector v, ReadOnlySpan<byte> expected, ReadOnlySpan<byte> actual) =>
        Assert.True(
            expected.SequenceEqual(actual), $"{v}: {Convert.ToHexStringLower(actual)} instead of {Convert.ToHexStringLower(expected)}");
}
