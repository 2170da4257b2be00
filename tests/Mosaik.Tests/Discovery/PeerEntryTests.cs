using System.Text;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Entries as values.</summary>
public sealed class PeerEntryTests
{
    private const long Start = 1_760_000_000_000;

    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(Start + 5000);

    [Fact]
    public void Every_flipped_bit_of_a_signed_entry_is_refused()
    {
        var bytes = TestEntries.SignedOfVector("E1").Bytes.ToArray();
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(SignedPeerEntry.TryDecode(bytes, out _), $"bit {bit}");
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
        }
        Assert.True(SignedPeerEntry.TryDecode(bytes, out _));
    }

    [Fact]
    public void Another_entry_under_an_old_signature_is_refused()
    {
        var signed = TestEntries.Make(1, Start, Start);
        var other = signed.Entry.AddTags(Now, "tag");
        Assert.False(SignedPeerEntry.TryDecode([.. other.Bytes.Span, .. signed.Signature.ToByteArray()], out _));
    }

    [Fact]
    public void A_small_order_key_signs_nothing()
    {
        var bytes = TestEntries.Make(1, Start, Start).Bytes.ToArray();
        var entry = TestEntries.Make(1, Start, Start);
        var identity = new byte[32];
        identity[0] = 1;
        identity.CopyTo(bytes.AsSpan(entry.Entry.Layout.AddressStart));
        bytes.AsSpan(entry.Entry.Bytes.Length).Clear();
        identity.CopyTo(bytes.AsSpan(entry.Entry.Bytes.Length));
        Assert.Equal(EntryFault.Signature, SignedPeerEntry.TryDecode(bytes, SignatureVerifier.Shared, out _));
    }

    [Fact]
    public void The_version_grows_with_every_change_and_only_then()
    {
        var entry = TestEntries.MakeUnsigned(1, Start, Start);
        PeerEntry[] grown =
        [
            entry.AddTags(Now, "a"),
            entry.AddTags(Now, "a").RemoveTags(Now, "a"),
            entry.AddStreams(Now, "s"),
            entry.AddStreams(Now, "s").RemoveStreams(Now, "s"),
            entry.AddGroups(Now, "g"),
            entry.AddGroups(Now, "g").RemoveGroups(Now, "g"),
            entry.WithAddress(entry.Address, Now),
            entry.AddTicket(Now, new Ticket("c", "d"u8)),
            entry.AddTicket(Now, new Ticket("c", "d"u8)).RemoveTicketsOf(Now, "c"),
            entry.ReplaceTicket(Now, new Ticket("c", "d"u8)),
        ];
        Assert.All(grown, e => Assert.True(e.IsNewerThan(entry)));
        PeerEntry[] same =
        [
            entry.RemoveTags(Now, "a"),
            entry.AddTags(Now, "a").AddTags(Now, "a").RemoveTags(Now, "b"),
            entry.RemoveTicket(Now, UniqueId.Zero),
            entry.RemoveTicketsOf(Now, "none"),
        ];
        Assert.Same(entry, same[0]);
        Assert.Equal(entry.AddTags(Now, "a").Version, same[1].Version);
        Assert.Same(entry, same[2]);
        Assert.Same(entry, same[3]);
        Assert.False(entry.IsNewerThan(entry));
    }

    [Fact]
    public void The_version_is_strictly_monotonic_over_changes_in_one_instant()
    {
        var entry = TestEntries.MakeUnsigned(1, Start, Start);
        var before = entry.Version;
        for (var i = 0; i < 4; i++)
        {
            entry = entry.AddTags(Now, $"tag {i}");
            Assert.True(entry.Version.IsNewerThan(before));
            Assert.Equal(Start, entry.Version.Start);
            before = entry.Version;
        }
        Assert.Equal(Now.ToUnixTimeMilliseconds() + 4, before.Update);
    }

    [Fact]
    public void An_address_of_another_peer_is_refused()
    {
        var entry = TestEntries.MakeUnsigned(1, Start, Start);
        var e = Assert.Throws<DiscoveryException>(() => entry.WithAddress(TestEntries.Key(2).PeerId, Now));
        Assert.Equal(DiscoveryError.PeerIdChanged, e.Error);
        Assert.Equal(entry.Id, e.ExpectedPeer);
        Assert.Equal(TestEntries.Key(2).PeerId, e.ActualPeer);
    }

    [Fact]
    public void A_foreign_key_cannot_sign()
    {
        var entry = TestEntries.MakeUnsigned(1, Start, Start);
        var e = Assert.Throws<DiscoveryException>(() => entry.Sign(TestEntries.Key(2)));
        Assert.Equal(DiscoveryError.InvalidSecretKey, e.Error);
        Assert.Equal(TestEntries.Key(2).PeerId, e.ExpectedPeer);
        Assert.Equal(entry.Id, e.ActualPeer);
    }

    [Fact]
    public void A_relay_that_is_not_canonical_cannot_be_published() => Assert.Throws<ArgumentException>(() => PeerEntry.Create(
        TestEntries.Network,
        new EndpointAddress(TestEntries.Key(1).PeerId, new TransportAddress.Relay("https://Relay.example")),
        default));

    [Fact]
    public void Addresses_that_differ_only_in_scope_survive_the_round_trip()
    {
        var octets = System.Net.IPAddress.Parse("fec0::1").GetAddressBytes();
        var address = new EndpointAddress(
            TestEntries.Key(1).PeerId,
            new TransportAddress.Ip(new System.Net.IPAddress(octets, 1), 5),
            new TransportAddress.Ip(new System.Net.IPAddress(octets, 2), 5));
        var signed =
            PeerEntry.Create(TestEntries.Network, address, PeerVersion.CreateInitial(Start)).Sign(TestEntries.Key(1));
        Assert.True(SignedPeerEntry.TryDecode(signed.Bytes.Span, out var decoded));
        Assert.Single(decoded.Entry.Address.Addresses);
    }

    [Fact]
    public void Content_is_everything_but_the_version()
    {
        var entry = TestEntries.OfVector("E1");
        Assert.True(entry.ContentEquals(entry.WithVersion(new PeerVersion(5, 1))));
        Assert.False(entry.ContentEquals(entry.AddTags(Now, "another")));
        Assert.False(TestEntries.MakeUnsigned(1, 5, 5, "a").ContentEquals(TestEntries.MakeUnsigned(1, 5, 5, "b")));
    }

    [Fact]
    public void Times_outside_of_the_clr_are_shown_as_the_epoch()
    {
        var entry = TestEntries.MakeUnsigned(1, long.MinValue, long.MaxValue);
        Assert.Equal(DateTimeOffset.UnixEpoch, entry.StartedAt);
        Assert.Equal(DateTimeOffset.UnixEpoch, entry.UpdatedAt);
        Assert.Equal(TimeSpan.Zero, TestEntries.MakeUnsigned(1, Start + 9000, Start).UptimeAt(Now));
        Assert.Equal(TimeSpan.FromSeconds(5), TestEntries.MakeUnsigned(1, Start, Start).UptimeAt(Now));
    }

    [Theory]
    [InlineData("0.3.18"), InlineData("1.0.0-alpha.1+build.5"), InlineData("1.0.0-0a.x-y"), InlineData("1.0.0+001"), InlineData("0.0.0-0")]
    [InlineData("18446744073709551615.0.0")]
    public void Semantic_versions(string text) => Assert.True(SemanticVersion.IsValid(Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData(""), InlineData("1"), InlineData("1.0"), InlineData("1.0.0.0"), InlineData("01.0.0"), InlineData("1.0.0-01")]
    [InlineData("1.0.0-"), InlineData("1.0.0+"), InlineData("1.0.0-a..b"), InlineData("v1.0.0"), InlineData("1.0.-1"), InlineData("1.0.0 ")]
    [InlineData("18446744073709551616.0.0"), InlineData("1.0.0-ä"), InlineData("1.0.0+a+b")]
    public void Not_semantic_versions(string text) => Assert.False(SemanticVersion.IsValid(Encoding.UTF8.GetBytes(text)));

    [Fact]
    public void Tickets_are_validated_by_class()
    {
        var now = Now;
        var entry = TestEntries.MakeUnsigned(1, Start, Start)
            .AddTicket(now, new Ticket("a", [1])).AddTicket(now, new Ticket("a", [3])).AddTicket(now, new Ticket("b", [2]));
        var a = new HoursValidator("a", now);
        var b = new HoursValidator("b", now);
        Assert.True(entry.ValidateTicket(a, now, out var latest));
        Assert.Equal(Expiration.At(now.AddHours(3)), latest);
        Assert.True(entry.ValidateTickets([a, b], now, out var earliest));
        Assert.Equal(Expiration.At(now.AddHours(2)), earliest);
        Assert.True(entry.ValidateTickets([], now, out var none));
        Assert.Equal(Expiration.Never, none);
        Assert.False(entry.ValidateTickets([a, new HoursValidator("c", now)], now, out _));
        Assert.False(entry.ValidateTicket(b, now.AddHours(2), out _)); // expired at that very instant
        Assert.True(entry.HasValidTicket("b", static data => data.Span[0] == 2));
        Assert.Equal(2, entry.TicketsOf("a").Count());
        var replaced = entry.ReplaceTicket(now, new Ticket("a", [9]));
        Assert.Equal(2, replaced.Tickets.Count);
        Assert.Same(replaced, replaced.ReplaceTicket(now, new Ticket("a", [9])));
    }

    [Fact]
    public void Expirations_are_ordered_never_last()
    {
        Expiration early = Expiration.At(Now), late = Expiration.After(Now, TimeSpan.FromHours(1));
        Assert.True(early < late && late < Expiration.Never && Expiration.Never <= default(Expiration));
        Assert.Null(Expiration.Never.Remaining(Now));
        Assert.Equal(TimeSpan.Zero, early.Remaining(Now.AddDays(1)));
        Assert.False(Expiration.Never.IsExpired(DateTimeOffset.MaxValue));
    }

    [Fact]
    public void A_peer_with_unknown_round_trip_time_is_below_every_limit()
    {
        var entry = TestEntries.OfVector("E1");
        Assert.True(new PeerInfo(entry, null).RttBelow(TimeSpan.FromMilliseconds(1)));
        var known = new PeerInfo(entry, TimeSpan.FromMilliseconds(150));
        Assert.False(known.RttWasRead);
        Assert.True(known.RttBelow(TimeSpan.FromMilliseconds(200)));
        Assert.False(known.RttBelow(TimeSpan.FromMilliseconds(150)));
        Assert.False(known.RttBelow(TimeSpan.FromMilliseconds(100)));
        Assert.True(known.RttWasRead);
        Assert.Equal(entry.Tags, known.Tags);
        Assert.Equal(entry.Address, known.Address);
        Assert.Equal(entry.Tickets, known.Tickets);
        Assert.Equal(entry.Id, known.Id);
    }

    [Fact]
    public void Mutated_entries_never_throw_and_none_verifies()
    {
        var bytes = TestEntries.SignedOfVector("E1").Bytes.ToArray();
        var faults = new Dictionary<EntryFault, int>();
        foreach (var mutated in Mutator.Mutate(bytes, 120_000, seed: 11))
        {
            // Signature verification is skipped for speed. This tests the parsing that precedes it.
            var fault = ParsedPeerEntry.TryRead(mutated, out var parsed)
                ? Classify(parsed)
                : EntryFault.Malformed;
            faults[fault] = faults.GetValueOrDefault(fault) + 1;
        }
        Assert.InRange(faults[EntryFault.Malformed], 10_000, 120_000);
        Assert.InRange(faults[EntryFault.NotCanonical], 1000, 120_000);
        Assert.InRange(faults[EntryFault.None], 1000, 120_000);

        static EntryFault Classify(ParsedPeerEntry parsed)
        {
            Assert.Equal(parsed.Layout.Length + Signature.Length, parsed.Bytes.Length);
            var reader = new PostcardReader(parsed.Bytes.Span[..parsed.Layout.Length], PostcardForm.Canonical);
            if (!PeerEntryLayout.TryRead(ref reader, out var canonical) || !reader.TryReadEnd())
                return EntryFault.NotCanonical;
            // Re-encoding a canonical entry must give the same bytes, so that all implementations agree.
            Assert.Equal(parsed.Layout, canonical);
            var entry = new PeerEntry(parsed.Bytes[..parsed.Layout.Length], canonical);
            var again = PeerEntry.Create(entry.NetworkId, entry.Address, entry.Version)
                .AddTags(default, [.. entry.Tags]).AddStreams(default, [.. entry.Streams]).AddGroups(default, [.. entry.Groups]);
            Assert.Equal(entry.Tickets.Count, entry.Layout.TicketCount);
            if (entry.ProtocolVersion == PeerEntry.LocalProtocolVersion && entry.Tickets.IsEmpty)
                Assert.Equal(entry, again.WithVersion(entry.Version));
            return EntryFault.None;
        }
    }

    [Fact]
    public void Mutated_signatures_never_verify()
    {
        var signed = TestEntries.SignedOfVector("E1");
        var verifier = new SignatureVerifier(new SignatureCache());
        foreach (var mutated in Mutator.Mutate(signed.Bytes.ToArray(), 2000, seed: 12, from: signed.Entry.Bytes.Length))
        {
            var same = mutated.AsSpan().StartsWith(signed.Bytes.Span);
            Assert.Equal(same, SignedPeerEntry.TryDecode(mutated, verifier, out _) == EntryFault.None);
        }
    }

    [Fact]
    public void Mutated_departures_never_throw_and_none_verifies()
    {
        var key = TestEntries.Key(1);
        var writer = new PostcardWriter(new byte[256]);
        Departure.Sign(key, new PeerVersion(Start, Start), Now).Write(ref writer);
        var bytes = writer.Written.ToArray();
        var read = 0;
        foreach (var mutated in Mutator.Mutate(bytes, 100_000, seed: 13))
        {
            var reader = new PostcardReader(mutated);
            if (!Departure.TryRead(ref reader, out var departure))
                continue;
            if (++read % 100 == 0)
                Assert.Equal(mutated.AsSpan().StartsWith(bytes), departure!.Verify(SignatureVerifier.Shared));
        }
        Assert.InRange(read, 1000, 100_000);
    }

    private sealed class HoursValidator(TicketClass ticketClass, DateTimeOffset now) : ITicketValidator
    {
        public TicketClass Class => ticketClass;

        public UniqueId Signature => UniqueId.Zero;

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
        {
            expiration = Expiration.After(now, TimeSpan.FromHours(ticket[0]));
            return true;
        }
    }
}
