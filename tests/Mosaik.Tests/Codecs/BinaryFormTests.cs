using System.Buffers;
using System.IO.Hashing;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Primitives;
using static Mosaik.Tests.Codecs.RandomMessages;

namespace Mosaik.Tests.Codecs;

/// <summary>A message in the binary form has exactly the outcome that it has in JSON.</summary>
public sealed class BinaryFormTests
{
    private const int MaxBytes = 1 << 20, TypesPerSeed = 25, ValuesPerType = 40;

    [JsonConverter(typeof(JsonStringEnumConverter))]
    public enum Named
    {
        First,
    }

    public static TheoryData<int> Seeds => [.. Enumerable.Range(0, 12)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_values_of_random_types_arrive_as_they_do_through_json(int seed)
    {
        var (messages, compare) = (new RandomMessages(seed), ((Func<RandomMessages, int, int>)Compare<int>).Method.GetGenericMethodDefinition());
        var binaryCount = Enumerable.Range(0, TypesPerSeed).Sum(index =>
            (int)compare.MakeGenericMethod(messages.NextType()).Invoke(obj: null, BindingFlags.DoNotWrapExceptions, binder: null, [messages, (seed * TypesPerSeed) + index], culture: null)!); // an int
        Assert.InRange(binaryCount, TypesPerSeed * ValuesPerType * 2 / 3, (TypesPerSeed * ValuesPerType) - 1);
    }

    [Fact]
    public void The_bytes_and_the_hash_are_those_of_the_specification()
    {
        var codec = Create<Tick>()!; // a plain record
        var bytes = Encode(codec, new Tick("AB", -2, -1.50m, new DateTime(300, DateTimeKind.Utc)));
        Assert.Equal("00" + "01" + "01024142" + "03" + "82960100" + "AC0201" + "0A", Convert.ToHexString(bytes));

        var members = $"{Hash($"option({Hash("String()")})")},{Hash("Int64()")},{Hash("Decimal()")},{Hash("DateTime()")},{Hash($"enum({Hash("Int32()")})")}";
        var form = Hash($"option({Hash($"object 6:Symbol8:Sequence5:Price4:Time3:Day({members})")})");
        Assert.Equal(XxHash64.HashToUInt64(Encoding.UTF8.GetBytes($"{form} 100000")) | 1, codec.Hash);

        static string Hash(string text) => $"{XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(text)):x16}";
    }

    [Fact]
    public void Only_the_names_and_types_of_members_and_the_limit_decide_the_hash()
    {
        Assert.Equal(Create<Animal>()?.Hash, Create<Pet>()?.Hash);
        ulong?[] hashes =
        [
            Create<Animal>()?.Hash, Create<Animal>(MaxBytes + 1)?.Hash, Create<Plant>()?.Hash, Create<Pair<int, long>>()?.Hash, Create<Pair<long, int>>()?.Hash,
            Create<Pair<int?, long>>()?.Hash, Create<List<int>>()?.Hash, Create<List<DayOfWeek>>()?.Hash, Create<Dictionary<int, int>>()?.Hash, null,
        ];
        Assert.Distinct(hashes);
    }

    [Fact]
    public void A_type_or_an_option_with_its_own_json_has_no_binary_form()
    {
        Assert.All(
            new BinaryCodec?[]
            {
                Create<Named>(), Create<Named?>(), Create<Pair<int, Named>>(), Create<Converted>(), Create<Quoted>(), Create<Omitting>(), Create<Renamed>(), Create<Shape>(),
                Create<Tree>(), Create<Normalizing>(), Create<Filled>(), Create<object>(), Create<JsonElement>(), Create<char>(), Create<HashSet<int>>(), Create<List<ValueTuple>>(),
                Create<Dictionary<DayOfWeek, int>>(), BinaryCodec<Animal>.TryCreate(DatumFormat.Json(JsonSerializerOptions.Web).GetCodec<Animal>(), MaxBytes),
                BinaryCodec<Animal>.TryCreate(JsonFormat.Adopted.GetCodec<Animal>(), MaxBytes), BinaryCodec<Animal>.TryCreate(DatumFormat.Postcard.GetCodec<Animal>(), MaxBytes),
            },
            Assert.Null);
    }

    [Fact]
    public void A_conversion_has_the_computed_values_of_the_write()
    {
        var codec = Create<Stamped>()!; // a plain class
        var bytes = Encode(codec, new Stamped());
        Assert.Equal("""{"Offset":0,"Stamp":1}""", Encoding.UTF8.GetString(codec.ToJson(bytes)));
        Assert.Equal(2, new Stamped().Stamp);
    }

    [Fact]
    public void A_large_message_has_enough_bytes_to_account_for_its_objects()
    {
        var codec = Create<List<Pair<decimal?, decimal?>>>(int.MaxValue)!; // a list of a plain class
        var bytes = Encode(codec, [.. Enumerable.Range(0, 5000).Select(static _ => new Pair<decimal?, decimal?>())]);
        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        Assert.True(BinaryCodec.IsBinary(bytes) && codec.TryDecode(bytes, out _));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, 5 * bytes.Length);
    }

    [Fact]
    public void A_false_count_allocates_no_more_than_the_input_justifies()
    {
        var codec = Create<List<List<Tick>>>()!; // lists of a plain record
        byte[] bytes = [0, 1, 0xff, 0xff, 0x01, .. Enumerable.Repeat<byte[]>([1, 0xff, 0xff, 0x01], 20_000).SelectMany(static part => part)];
        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        Assert.False(codec.TryDecode(bytes, out _));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, 1 << 20);
    }

    private static BinaryCodec<T>? Create<T>(int maxBytes = MaxBytes) => BinaryCodec<T>.TryCreate(DatumFormat.Json().GetMessageCodec<T>(), maxBytes);

    private static byte[] Encode<T>(IDatumCodec<T> codec, T value)
    {
        var output = new ArrayBufferWriter<byte>(initialCapacity: 16);
        codec.Encode(value, output);
        return output.WrittenSpan.ToArray();
    }

    /// <returns>The number of values that took the binary form.</returns>
    private static int Compare<T>(RandomMessages messages, int seed)
    {
        var (json, binary, random, binaryCount) = (DatumFormat.Json().GetMessageCodec<T>(), Create<T>(), new Random(seed), 0);
        Assert.True(binary is not null, $"{typeof(T)} has no binary form.");
        for (var i = 0; i < ValuesPerType; i++)
        {
            var value = (T)messages.NextValue(typeof(T))!; // null is intended
            byte[] text = [], bytes = [];
            var error = Record.Exception(() => text = Encode(json, value));
            Assert.Equal(error?.Message, Record.Exception(() => bytes = Encode(binary, value))?.Message);
            if (error is not null)
                continue;
            Assert.Equal(Encoding.UTF8.GetString(text), Encoding.UTF8.GetString(binary.ToJson(bytes)));
            Assert.Equal(json.TryDecode(text, out var expected), binary.TryDecode(bytes, out var actual));
            Assert.Equal(Describe(expected), Describe(actual));
            if (!BinaryCodec.IsBinary(bytes))
                continue;
            binaryCount++;

            // The format never decides whether a message is too large.
            Assert.Equal(text, Encode(Create<T>(Math.Max(text.Length, bytes.Length) - 1)!, value)); // the type has a form
            var cut = random.Next(1, Math.Max(2, bytes.AsSpan().LastIndexOfAnyExcept((byte)0) + 1)); // before any padding
            Assert.False(binary.TryDecode(bytes.AsSpan(..cut), out _) || binary.TryDecode([.. bytes, 1], out _));
            bytes[random.Next(1, bytes.Length)] = (byte)random.Next(256);
            Assert.Null(Record.Exception(() => binary.TryDecode(bytes, out _)));
        }

        return binaryCount;
    }

    public sealed class Pet
    {
        public string? Name { get; set; }
    }

    public sealed record Plant(string Species);

    public sealed record Converted([property: JsonConverter(typeof(JsonStringEnumConverter))] DayOfWeek Day);

    public sealed record Quoted([property: JsonNumberHandling(JsonNumberHandling.WriteAsString)] int Number);

    public sealed record Omitting([property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] int Number = 1);

    public sealed record Renamed([FormerName("Old")] int Number);

    [JsonDerivedType(typeof(Circle), "circle")]
    public record Shape;

    public sealed record Circle : Shape;

    public sealed record Tree(List<Tree> Children);

    public sealed class Normalizing
    {
        public string Name { get; set => field = value.Trim(); } = "";
    }

    public sealed class Filled
    {
        public List<int> Items { get; } = [];
    }

    public sealed class Stamped
    {
        private static readonly int[] Reads = [0];

        public int Offset { get; set; }

        public int Stamp => Offset + ++Reads[0];
    }
}
