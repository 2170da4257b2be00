using System.Buffers;
using System.Text.Json;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Decodes traffic recorded between two nodes of Rust mosaik 0.3.18 (<c>live/discovery.json</c>).</summary>
public sealed class RecordedDiscoveryTests
{
    private static readonly JsonElement Recorded = Load();

    private static readonly Dictionary<string, PeerId> Nodes = Recorded.GetProperty("nodes").EnumerateArray().ToDictionary(
        static node => Text(node, "name"), static node => SecretKey.FromText(Text(node, "secretText")).PeerId, StringComparer.Ordinal);

    [Fact]
    public void Names_of_keys_give_the_recorded_ids()
    {
        foreach (var node in Recorded.GetProperty("nodes").EnumerateArray())
            Assert.Equal(Text(node, "peerId"), Nodes[Text(node, "name")].ToString());
    }

    [Fact]
    public void Entries_of_pings_verify_and_are_written_the_same()
    {
        var answers = 0;
        foreach ((var from, var message) in Messages("pings"))
        {
            if (message.Length == 0)
                continue; // a request
            answers++;
            Assert.True(SignedPeerEntry.TryDecode(message, out var entry));
            Assert.Equal(Nodes[from], entry.Id);
            Assert.Equal(NetworkId.From("vectors"), entry.NetworkId);
            Assert.NotEmpty(entry.Entry.Groups);
            Assert.Equal(message, entry.Bytes.ToArray());
        }

        Assert.Equal(2, answers);
    }

    [Fact]
    public void Catalogs_are_read_whole_and_written_the_same()
    {
        var syncs = 0;
        foreach ((var from, var message) in Messages("syncs"))
        {
            syncs++;
            var entries = new List<SignedPeerEntry>();
            for (var at = 1; at < message.Length; at += entries[^1].Bytes.Length)
            {
                Assert.True(SignedPeerEntry.TryDecode(message.AsSpan(at), out var entry));
                entries.Add(entry);
            }

            Assert.Equal(message[0], entries.Count);
            Assert.Contains(Nodes[from], entries.Select(static e => e.Id));
            var written = new ArrayBufferWriter<byte>();
            CatalogSnapshot.Codec.Instance.Encode(CatalogSnapshot.FromSorted(entries), written);
            Assert.Equal(message, written.WrittenSpan.ToArray());
        }

        Assert.Equal(6, syncs);
    }

    private static IEnumerable<(string From, byte[] Message)> Messages(string kind) =>
        Recorded.GetProperty(kind).EnumerateArray().Select(static m => (Text(m, "from"), Convert.FromHexString(Text(m, "message"))));

    private static string Text(JsonElement element, string property) => element.GetProperty(property).GetString()!; // all have them

    private static JsonElement Load()
    {
        using var document = JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors("live", "discovery.json")));
        return document.RootElement.Clone();
    }
}
