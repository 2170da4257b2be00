using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>Handshake messages, extension block and proof, against the vectors <c>bond/*</c> and <c>extension/*</c>.</summary>
public sealed class BondHandshakeTests
{
    private static readonly VectorFile Vectors = VectorFile.Load("groups.json");
    private static readonly NetworkId NetworkOf33 = NetworkId.FromRaw(Repeat(0x33));
    private static readonly GroupId GroupOf44 = GroupId.FromRaw(Repeat(0x44));
    private static readonly UniqueId ProofOf55 = UniqueId.FromRaw(Repeat(0x55));
    private static readonly BondExtension Available = new(Capabilities: 1, null, Incarnation.FromRaw(Repeat(0xa1, 16)));

    public static TheoryData<string> Extensions => ["ext-available", "ext-majority-voter", "ext-majority-learner", "ext-strict-voter"];

    [Fact]
    public void The_proof_matches_the_vector()
    {
        var vector = Vectors["bond/proof"];
        var (key, exporter) = (GroupKey.FromSecret(vector.Text("secretText")), UniqueId.FromRaw(vector.Bytes("exporter")));
        var prover = PeerId.FromRawUnchecked(vector.Bytes("prover"));
        var proof = BondProof.Compute(key, exporter, prover);
        Assert.Equal(vector.Expected, proof.ToByteArray());
        Assert.True(BondProof.Verify(proof, key, exporter, prover));
        Assert.False(BondProof.Verify(proof, key, exporter, PeerId.FromRawUnchecked(Repeat(0x23))));
        Assert.False(BondProof.Verify(proof, key, UniqueId.FromRaw(Repeat(0x12)), prover));
        Assert.False(BondProof.Verify(proof, GroupKey.FromSecret("other"), exporter, prover));
    }

    [Fact]
    public void Messages_without_payload_match_the_vectors()
    {
        Assert.Equal(Vectors["bond/ping"].Expected, BondMessage.PingFrame.Payload.ToArray());
        Assert.Equal(Vectors["bond/pong"].Expected, BondMessage.PongFrame.Payload.ToArray());
        Assert.Equal(Vectors["bond/departure"].Expected, BondMessage.DepartureFrame.Payload.ToArray());
    }

    [Theory, MemberData(nameof(Extensions))]
    public void Extensions_encode_and_decode_as_in_the_vectors(string name)
    {
        var bytes = Vectors[$"extension/{name}"].Expected;
        var reader = new PostcardReader(bytes);
        Assert.True(BondExtension.TryRead(ref reader, out var extension));
        Assert.Equal(Repeat(0xa1, 16), BytesOf(extension!.Incarnation!.Value));
        Assert.Equal(
            name switch
            {
                "ext-available" => null,
                "ext-majority-learner" => GroupRole.Learner,
                _ => (GroupRole?)GroupRole.Voter,
            },
            extension.Role);
        var writer = new PostcardWriter(default);
        extension.Write(ref writer);
        Assert.Equal(bytes, writer.Written.ToArray());
        writer.Dispose();
    }

    [Theory, InlineData("bond/handshake-start", false), InlineData("extension/handshake-start-ext", true)]
    public void Start_encodes_and_decodes_as_in_the_vector(string name, bool isExtended)
    {
        var expected = Vectors[name].Expected;
        var extension = isExtended ? Available : null;
        Assert.Equal(expected, BondHandshake.EncodeRequest(NetworkOf33, GroupOf44, ProofOf55, [], extension));
        Assert.True(BondHandshake.TryReadRequest(expected, out var start));
        Assert.Equal((NetworkOf33, GroupOf44, ProofOf55), (start.Network, start.Group, start.Body.Proof));
        Assert.Equal(extension, start.Body.Extension);
        Assert.Empty(start.Body.Entries);
    }

    [Theory, InlineData("bond/handshake-end", false), InlineData("extension/handshake-end-ext", true)]
    public void End_encodes_and_decodes_as_in_the_vector(string name, bool isExtended)
    {
        var expected = Vectors[name].Expected;
        var extension = isExtended ? Available : null;
        Assert.Equal(expected, BondHandshake.EncodeResponse(ProofOf55, [], extension));
        Assert.True(BondHandshake.TryReadResponse(expected, out var end));
        Assert.Equal(ProofOf55, end.Proof);
        Assert.Equal(extension, end.Extension);
    }

    [Fact]
    public void Peer_entries_round_trip()
    {
        var entries = new[] { EntryOf("a"), EntryOf("b") };
        Assert.True(BondHandshake.TryReadResponse(BondHandshake.EncodeResponse(ProofOf55, entries, Available), out var end));
        Assert.Equal(entries.Select(e => e.Bytes.ToArray()), end.Entries.Select(e => e.Bytes.ToArray()));
        Assert.Equal(Available, end.Extension);
    }

    [Fact]
    public void Unknown_trailing_bytes_are_not_read_as_an_extension()
    {
        var end = BondHandshake.EncodeResponse(ProofOf55, [], null);
        foreach (var tail in new byte[][] { [1, 2, 3, 4, 5, 6], "MNX1"u8.ToArray(), "MNX2aaaa"u8.ToArray() })
        {
            Assert.True(BondHandshake.TryReadResponse((byte[])[.. end, .. tail], out var read));
            Assert.Null(read.Extension);
        }
    }

    [Fact]
    public void A_truncated_block_a_repeated_type_and_a_value_of_the_wrong_form_are_refused()
    {
        var end = BondHandshake.EncodeResponse(ProofOf55, [], null);
        var block = Vectors["extension/ext-majority-voter"].Expected;
        for (var length = 5; length < block.Length; length++)
            Assert.False(BondHandshake.TryReadResponse((byte[])[.. end, .. block[..length]], out _), $"{length} bytes");
        foreach (var tlvs in new byte[][] { [1, 1, 1, 1, 1, 1], [1, 1, 2], [1, 2, 1, 1], [2, 1, 0], [9, 0, 9, 0], [9, 5, 0] })
            Assert.False(BondHandshake.TryReadResponse((byte[])[.. end, .. "MNX1"u8, 1, 1, (byte)tlvs.Length, .. tlvs], out _));
    }

    [Fact]
    public void Unknown_types_capabilities_and_versions_are_skipped()
    {
        var end = BondHandshake.EncodeResponse(ProofOf55, [], null);
        byte[] tlvs = [0x44, 3, 1, 2, 3, 1, 1, 0];
        Assert.True(BondHandshake.TryReadResponse((byte[])[.. end, .. "MNX1"u8, 2, 0x81, 1, (byte)tlvs.Length, .. tlvs, 7, 7], out var read));
        Assert.Equal(new BondExtension(129, GroupRole.Learner, null), read.Extension);
    }

    [Fact]
    public void A_truncated_message_is_rejected_or_read_without_its_extension()
    {
        var bytes = BondHandshake.EncodeRequest(NetworkOf33, GroupOf44, ProofOf55, [EntryOf("a")], Available);
        var plain = bytes.Length - Vectors["extension/ext-available"].Expected.Length;
        for (var length = 0; length < bytes.Length; length++)
        {
            // Up to four bytes of the block are ignored as unknown trailing data.
            var isReadable = length >= plain && length <= plain + 4;
            Assert.Equal(isReadable, BondHandshake.TryReadRequest(bytes.AsMemory(0, length), out _));
        }
    }

    private static SignedPeerEntry EntryOf(string name)
    {
        var key = SecretKey.FromText(name);
        return PeerEntry.Create(NetworkOf33, new EndpointAddress(key.PeerId, []), new PeerVersion(1, 2)).Sign(key);
    }

    private static byte[] Repeat(byte value, int count = 32) => Enumerable.Repeat(value, count).ToArray();

    private static byte[] BytesOf(Incarnation incarnation)
    {
        var bytes = new byte[Incarnation.Length];
        incarnation.CopyTo(bytes);
        return bytes;
    }
}
