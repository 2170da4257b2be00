using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Codecs.Protocol.Rust;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Rust;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Snapshots for Rust members have the order of their hash tables.</summary>
public sealed class RustOrderTests
{
    private const int Batch = 2000;

    public enum Plain
    {
        Zero,
        One,
    }

    [Fact]
    public void Keys_have_the_hashes_that_Rust_computes()
    {
        Dictionary<string, ulong> hashes = new()
        {
            ["u64 0"] = Hash(0UL),
            ["u64 1"] = Hash(1UL),
            ["u64 2"] = Hash(2UL),
            ["u64 42"] = Hash(42UL),
            ["u64 18446744073709551615"] = Hash(ulong.MaxValue),
            ["u8 0"] = Hash((byte)0),
            ["u8 255"] = Hash((byte)255),
            ["u16 1"] = Hash((ushort)1),
            ["u32 1"] = Hash(1U),
            ["u128 1"] = Hash(UInt128.One),
            ["i64 -1"] = Hash(-1L),
            ["i32 -1"] = Hash(-1),
            ["i8 -1"] = Hash((sbyte)-1),
            ["bool true"] = Hash(true),
            ["bool false"] = Hash(false),
            ["char 'a'"] = Hash(new System.Text.Rune('a')),
            ["string \"\""] = Hash(""),
            ["string \"a\""] = Hash("a"),
            ["string \"alice\""] = Hash("alice"),
            ["string \"bob\""] = Hash("bob"),
            ["string \"é\""] = Hash("é"),
            ["Vec<u8> [1, 2]"] = Hash(new byte[] { 1, 2 }),
            ["[u8; 2] [1, 2]"] = Hash<List<byte>>([1, 2]),
            ["Vec<u64> [1, 2]"] = Hash(new ulong[] { 1, 2 }),
            ["[u8; 32] all zero"] = Hash(default(UniqueId)),
            ["Option<u32> 5"] = Hash<uint?>(5),
            ["Option<u32> none"] = Hash(default(Optional<uint>)),
            ["(u8, string) (1, \"a\")"] = Hash(((byte)1, "a")),
            ["(u64,) (1,)"] = Hash(new Wrapped(1)),
            ["struct {u64 1, string \"x\"}"] = Hash(new Named(1, "x")),
            ["enum variant 0 without payload"] = Hash(Plain.Zero),
            ["enum variant 1 (u32 7)"] = Hash<Shape>(new Shape.Sized(7)),
            ["enum variant 2 {string \"q\"}"] = Hash<Shape>(new Shape.Called("q")),
            ["newtype(u64 1)"] = Hash(new Wrapped(1)),
            ["BTreeSet<u64> {1, 2}"] = Hash<SortedSet<ulong>>([1, 2]),
            ["BTreeMap<u64, u64> {1: 2}"] = Hash(new SortedDictionary<ulong, ulong> { [1] = 2 }),
            ["Duration 1.5 s"] = Hash(TimeSpan.FromSeconds(1.5)),
        };
        foreach (var vector in Computed("hashes"))
        {
            if (vector.Text("value") != "unit struct (nothing hashed)") // not a valid key type in .NET
                Assert.Equal((vector.Text("value"), vector.Text("sipHash13")), (vector.Text("value"), $"{hashes[vector.Text("value")]:x16}"));
        }
    }

    [Fact]
    public void Keys_whose_hash_is_not_known_have_no_order()
    {
        Assert.Null(RustHashInputs.Create<DateTimeOffset>());
        Assert.Null(RustHashInputs.Create<Guid>());
        Assert.Null(RustHashInputs.Create<(ulong, DateOnly)>());
        Assert.Null(RustHashInputs.Create<Loose>());
    }

    [Fact]
    public void Keys_have_the_order_that_Rust_has()
    {
        foreach (var vector in Computed("order"))
        {
            var isText = vector.Text("keyType") == "string";
            var core = isText ? new SetCore(CanonicalCodec<string>.Instance) : new SetCore(CanonicalCodec<ulong>.Instance);
            foreach (var key in vector.Texts("keys"))
                core.Apply(isText ? SetCommands<string>.EncodeAdd(key) : SetCommands<ulong>.EncodeAdd(ulong.Parse(key, null)));
            var sorted = new RustKeyOrder(core.KeyCodec.RustHashInput!).Sort(core.Freeze(1).Items, out _);
            Assert.Equal(vector.Texts("order"), sorted.Select(i => isText
                ? CanonicalCodec<string>.Instance.Decode(i.GetPart(0)) : $"{CanonicalCodec<ulong>.Instance.Decode(i.GetPart(0))}"));
        }
    }

    [Fact]
    public void Snapshots_for_Rust_members_have_the_bytes_of_theirs()
    {
        foreach (var vector in CollectionVectors.Live.GetProperty("snapshots").EnumerateArray())
        {
            var core = CollectionVectors.CoreOf(vector.Text("type"));
            var response = vector.Hex("response");
            var chunk = Assert.IsType<SnapshotMessage.Chunk>(SnapshotMessage.Read(response.AsMemory(1), supportsExtensions: false));
            var reader = new CommandReader(chunk.Items.ToArray(), validateOnly: false);
            SnapshotTreeBuilder fetched = core.IsKeyed ? new RustSnapshotBuilder(core) : new OrderedSnapshotBuilder(core);
            for (var i = 0; i < chunk.Count; i++)
                Assert.True(fetched.TryRead(ref reader));

            var snapshot = new RetainedSnapshot(chunk.LastIncluded, fetched.Build()!.Value);
            if (core.KeyCodec is { } keys)
                Assert.True(snapshot.SortForRustAndCheckTies(new RustKeyOrder(keys.RustHashInput!), Batch));
            var items = snapshot.GetChunk(0, chunk.Count, int.MaxValue, isForRust: true);
            Assert.Equal(response, SnapshotMessage.CreateChunkFrame(chunk.LastIncluded, 0, items).Payload);
        }
    }

    [Fact]
    public void Keys_with_colliding_hashes_must_not_span_two_batches()
    {
        foreach (var pair in Computed("low32Collisions"))
        {
            var core = new SetCore(CanonicalCodec<ulong>.Instance);
            foreach (var key in pair.Texts("keys"))
                core.Apply(SetCommands<ulong>.EncodeAdd(ulong.Parse(key, null)));
            var items = core.Freeze(1).Items;
            var order = new RustKeyOrder(core.KeyCodec.RustHashInput!);
            Assert.False(new RetainedSnapshot(default, items).SortForRustAndCheckTies(order, batchSize: 1));
            Assert.True(new RetainedSnapshot(default, items).SortForRustAndCheckTies(order, batchSize: 2));
        }
    }

    private static JsonElement.ArrayEnumerator Computed(string name) =>
        CollectionVectors.Computed.GetProperty("rustHashOrder").GetProperty(name).EnumerateArray();

    private static ulong Hash<T>(T key) => new RustKeyOrder(RustHashInputs.Create<T>()!).HashKey(PostcardSerializer.Default.GetConverter<T>().Encode(in key));

    public readonly record struct Wrapped(ulong Number);

    public sealed record Named(ulong Number, string Name);

    public sealed record Loose(string? Name);

    [DerivedTypeShape(typeof(Empty), Tag = 0)]
    [DerivedTypeShape(typeof(Sized), Tag = 1)]
    [DerivedTypeShape(typeof(Called), Tag = 2)]
    public abstract record Shape
    {
        public sealed record Empty : Shape;

        public sealed record Sized(uint Size) : Shape;

        public sealed record Called(string Name) : Shape;
    }
}
