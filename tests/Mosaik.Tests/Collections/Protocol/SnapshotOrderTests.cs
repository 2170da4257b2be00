using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>The order and the encoding of snapshot items.</summary>
public sealed class SnapshotOrderTests
{
    [Fact]
    public void Keys_are_in_the_computed_order()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("canonicalOrder").EnumerateArray())
        {
            var isText = vector.Text("keyType") == "string";
            var core = isText ? new SetCore(CanonicalCodec<string>.Instance) : new SetCore(CanonicalCodec<ulong>.Instance);
            foreach (var key in vector.GetProperty("keys").EnumerateArray())
            {
                var bytes = key.Hex("encoded");
                Assert.Equal(key.Text("xxh3"), KeyProbe.ComputeRank(bytes).ToString("x16", null));
                core.Apply(isText
                    ? SetCommands<string>.EncodeAdd(CanonicalCodec<string>.Instance.Decode(bytes))
                    : SetCommands<ulong>.EncodeAdd(CanonicalCodec<ulong>.Instance.Decode(bytes)));
            }

            var order = new List<string>();
            foreach (var item in core.Freeze(1).Items)
                order.Add(isText ? CanonicalCodec<string>.Instance.Decode(item.GetPart(0)) : $"{CanonicalCodec<ulong>.Instance.Decode(item.GetPart(0))}");
            Assert.Equal(vector.Texts("order"), order);
        }
    }

    [Fact]
    public void Snapshots_have_the_computed_items()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("snapshots").EnumerateArray())
        {
            var items = vector.Texts("items").ToArray();
            var core = CollectionVectors.CoreOf(vector.Text("kind"));
            var ordered = core.IsKeyed ? items.Order(StringComparer.Ordinal) : items.AsEnumerable();
            foreach (var item in ordered)
                core.Apply(Convert.FromHexString((core is VecCore ? "03" : "01") + item));
            Assert.Equal(items, CollectionVectors.ItemsOf(core.Freeze(1)));
        }
    }

    [Fact]
    public void Recorded_snapshots_are_understood()
    {
        foreach (var vector in CollectionVectors.Live.GetProperty("snapshots").EnumerateArray())
        {
            var core = CollectionVectors.CoreOf(vector.Text("type"));
            var response = vector.Hex("response");
            var reader = new PostcardReader(response.AsSpan(3));
            for (var field = 0; field < 3; field++)
                Assert.True(reader.TryReadUInt64(out _)); // term, index and offset
            Assert.True(reader.TryReadUInt64(out var count));
            var bytes = response[(3 + reader.Position)..];
            var items = new CommandReader(bytes, validateOnly: false);
            var (editor, again) = (new TreeEditor<StoredItem>(), new List<byte>());
            for (var i = 0UL; i < count; i++)
            {
                var item = Assert.IsAssignableFrom<StoredItem>(core.ReadItem(ref items, out var rank));
                again.AddRange(item.Bytes);
                editor.Add(rank, item);
            }

            Assert.Equal(bytes, again);
        }
    }

    [Fact]
    public void Received_values_become_canonical()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("canonicalForm").EnumerateArray())
        {
            CanonicalCodec form = vector.Text("type") switch
            {
                "u64" => CanonicalCodec<ulong>.Instance,
                "bool" => CanonicalCodec<bool>.Instance,
                _ => CanonicalCodec<string>.Instance,
            };
            var isGood = form.TryCanonicalize(vector.Hex("received"), out var canonical);
            Assert.Equal(vector.GetProperty("canonical").GetString(), isGood ? Convert.ToHexStringLower(canonical) : null);
        }
    }

    [Theory]
    [InlineData("Map<string, ulong>"), InlineData("PriorityQueue<ulong, string, ulong>")]
    public void Equal_content_has_equal_bytes_whatever_came_before(string type)
    {
        for (var seed = 1; seed <= 20; seed++)
        {
            var random = new Random(seed);
            var (one, other) = (CollectionVectors.CoreOf(type), CollectionVectors.CoreOf(type));
            var entries = Enumerable.Range(0, 300).Select(i => ($"k{i}", (ulong)random.Next(50))).ToArray();
            foreach (var (key, value) in entries)
                one.Apply(Set(one, key, value));
            foreach (var i in Enumerable.Range(0, 600).OrderBy(_ => random.Next()))
                other.Apply(Set(other, $"k{i}", 7));
            other.Apply(Remove(other, [.. Enumerable.Range(300, 300).Select(i => $"k{i}")]));
            random.Shuffle(entries);
            foreach (var (key, value) in entries)
                other.Apply(Set(other, key, value));
            Assert.Equal(CollectionVectors.ItemsOf(one.Freeze(1)), CollectionVectors.ItemsOf(other.Freeze(1)));
        }
    }

    private static byte[] Set(CollectionCore core, string key, ulong value) => core is MapCore
        ? MapCommands<string, ulong>.EncodeSet(new(key, value))
        : QueueCommands<ulong, string, ulong>.EncodeSet(new(value % 5, key, value));

    private static byte[] Remove(CollectionCore core, string[] keys) => core is MapCore
        ? MapCommands<string, ulong>.EncodeRemoveMany(keys)
        : QueueCommands<ulong, string, ulong>.EncodeRemoveMany(keys);
}
