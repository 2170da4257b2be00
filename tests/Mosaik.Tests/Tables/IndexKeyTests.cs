using System.Text;
using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Tables;

/// <summary>The vectors of docs/protocol/index-keys.md. Replicas of all releases must agree on them, so they must never change.</summary>
public sealed class IndexKeyTests
{
    private static readonly IndexDefinition Nested = new(
        tableId: 5, isUnique: true, new IndexMember(IndexType.Integer, Step("a", "1"), Step("b", "2")), new IndexMember(IndexType.Integer, Step("c", "")) { IgnoresNameCase = true });

    [Theory]
    [InlineData("String", "00", "null")]
    [InlineData("String", "0300", "''")]
    [InlineData("String", "0341c3a42f00", "'Aä/'", @"'\u0041\u00E4\/'")]
    [InlineData("String", "03010101020a225cf09f988000", @"'\u0000\u0001\n\'\\\ud83d\ude00'")]
    [InlineData("String", "fe", "1", "{}", "['a']", @"'\ud83d'", @"'\x'", @"'\u00g0'", "'a", "")]
    [InlineData("Integer", "80", "0", "-0", "'0'")]
    [InlineData("Integer", "82012c", "300", " 300 ", "'300'", "'+300'")]
    [InlineData("Integer", "7efe", "-2")]
    [InlineData("Integer", "90ffffffffffffffffffffffffffffffff", "340282366920938463463374607431768211455")]
    [InlineData("Integer", "fe", "1.0", "1e2", "true", "''", "'1,000'", "340282366920938463463374607431768211456")]
    [InlineData("Decimal", "810180", "1", "1.00", "'1.0'", "10e-1", "1.00000000000000000000000000000001")]
    [InlineData("Decimal", "8080", "0", "-0.0", "1e-99")]
    [InlineData("Decimal", "7f7efe", "-1.0000000000000000000000000002")]
    [InlineData("Decimal", "fe", "1e29", "1e99999999999", "'NaN'", "'1,5'")]
    [InlineData("Boolean", "02", "true")]
    [InlineData("Boolean", "fe", "'true'", "1")]
    [InlineData("Enum", "8101", "1", "'1'", "'Read'", "'read'", "' Read '")]
    [InlineData("Enum", "8104", "'rEAD'")]
    [InlineData("Enum", "8103", "3", "'Read, Write'", "'WRITE,Read'")]
    [InlineData("Enum", "fe", "'Read, Own'", "'WRİTE'", "''")]
    [InlineData("Guid", "0300112233445566778899aabbccddeeff", "'00112233-4455-6677-8899-aabbccddeeff'", "'00112233-4455-6677-8899-AABBCCDDEEFF'")]
    [InlineData("Guid", "fe", "'00112233445566778899aabbccddeeff'")]
    [InlineData("Timestamp", "88089f7ff5f7b58000", "'1970-01-01'", "'1970-01-01T00:00'", "'1970-01-01T00:00:00.00000009Z'", @"'1970-01-01T09:00:00\u002B09:00'", "'1969-12-31T23:00-01'")]
    [InlineData("Timestamp", "80", "'0001-01-01T00:00:00'")]
    [InlineData("Timestamp", "fe", "0", "'1970-02-30'", "'1970-01-01 00:00'", "'1970-01-01T24:00:00Z'", "'2016-12-31T23:59:60Z'", "'0001-01-01T00:00+01:00'")]
    [InlineData("Duration", "8423c34600", "'00:01:00'", "'00:01'", "'0.00:01:00.0'")]
    [InlineData("Duration", "fe", "'PT1M'", "60")]
    [InlineData("Bytes", "030101ff00", "'AP8='")]
    [InlineData("Bytes", "fe", "'AP8'")]
    [InlineData("Scalar", "033100", "'1'")]
    [InlineData("Scalar", "810180", "1")]
    [InlineData("Scalar", "01", "false")]
    public void Equal_values_have_one_key(string type, string key, params string[] values) =>
        Assert.All(values, value => Assert.Equal(key, GetKey(Define(Enum.Parse<IndexType>(type)), value, out _)));

    [Theory]
    [InlineData("{'a':{'b':7},'c':8}", "81078108", "Value")]
    [InlineData("{ 'C' : 8 ,\r\n\t'\\u0061' : { 'b' : 7 } , }", "81078108", "Value")]
    [InlineData(@"{'c':8,'x':[{'c':1},'\\',']\''],'y':{'a':{'b':9}},'z':'\'c\':3','A':{'b':9}}", "81018108", "Value")]
    [InlineData("{'a':{'b':7},'c':1,'c':8,'a':{'c':9}}", "81028108", "Value")]
    [InlineData("{'a':null,'c':8}", "008108", "Null")]
    [InlineData("{'a':7,'c':null}", "fe00", "Invalid")]
    [InlineData("{}", "8101fe", "Invalid")]
    [InlineData("{'a':{'b':7},'c':8", "fefe", "Invalid")]
    [InlineData("{'x':[/*],'c':8}*/]}", "fefe", "Invalid")]
    public void Paths_select_values_or_defaults(string json, string key, string kind) =>
        Assert.Equal((key, kind), (GetKey(Nested, json, out var actual), actual.ToString()));

    [Fact]
    public void A_hash_replaces_the_end_of_a_long_string()
    {
        const string HashOfAbc = "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85";
        var definition = new IndexDefinition(1, isUnique: false, new IndexMember(IndexType.String) { IgnoresCase = true });
        var (text, hex) = (new string('F', 512), new string('6', 1024));
        Assert.Equal($"03{hex}00", GetKey(definition, $"'{text}'", out _));
        Assert.Equal($"03{hex}02{HashOfAbc}", GetKey(definition, $"'{text}aBc'", out _));
        Assert.Equal(IndexKeyWriter.MaxMemberBytes, definition.GetKey(JsonSerializer.SerializeToUtf8Bytes(new string('\0', 9999)), out _).Length);
    }

    [Fact]
    public void A_definition_has_one_encoding()
    {
        Assert.Equal("050102" + "01000002016101310162013200" + "0100010101630000", Convert.ToHexStringLower(Nested.Encoded));
        Assert.Equal(3192747153516716710ul, IndexDefinition.Decode(Nested.Encoded)?.Id);
        var random = new Random(1);
        for (var i = 0; i < 3000; i++)
        {
            var bytes = Mutate(i % 2 == 0 ? Nested.Encoded : Define(IndexType.Enum).Encoded, random);
            Assert.Equal(bytes, IndexDefinition.Decode(bytes)?.Encoded ?? bytes);
        }
    }

    [Fact]
    public void Damaged_values_never_throw_and_agree_with_the_serializer()
    {
        Check(IndexType.String, "a\"\\ä😀\n");
        Check(IndexType.Integer, -1234567890123456789);
        Check(IndexType.Decimal, -1234567890.1234567890123456789m);
        Check(IndexType.Guid, Guid.AllBitsSet);
        Check(IndexType.Timestamp, new DateTime(638_000_000_001_234_567, DateTimeKind.Utc));
        Check(IndexType.Duration, new TimeSpan(-1_234_567_890_123));
        Check(IndexType.Bytes, new byte[] { 0, 1, 254, 255 });

        static void Check<T>(IndexType type, T value)
        {
            var definition = new IndexDefinition(1, isUnique: false, new IndexMember(type, Step("V", JsonSerializer.Serialize(default(T)))));
            var (json, random, comparedCount) = (JsonSerializer.SerializeToUtf8Bytes(new { X = new[] { new { V = "}" } }, V = value }), new Random(1), 0);
            for (var i = 0; i < 1000; i++)
            {
                var damaged = Mutate(json, random);
                var key = definition.GetKey(damaged, out _);
                if (IndexTypes.Probe(() => JsonSerializer.Deserialize<Box<T>>(damaged)) is not { } box)
                    continue;
                Assert.True(key.SequenceEqual(definition.GetKey(JsonSerializer.SerializeToUtf8Bytes(box), out _)), Encoding.UTF8.GetString(damaged));
                comparedCount++;
            }

            Assert.InRange(comparedCount, 50, int.MaxValue);
        }
    }

    private static byte[] Mutate(byte[] bytes, Random random)
    {
        var position = random.Next(bytes.Length);
        var value = random.Next(3) == 0 ? (byte)random.Next(256) : bytes[random.Next(bytes.Length)];
        return [.. bytes[..position], value, .. bytes.Skip(position + (random.Next(9) == 0 ? bytes.Length : random.Next(4)))];
    }

    private static IndexStep Step(string name, string defaultJson) => new(Encoding.UTF8.GetBytes(name), Encoding.UTF8.GetBytes(defaultJson));

    private static IndexDefinition Define(IndexType type) =>
        new(1, isUnique: false, new IndexMember(type) { EnumNames = [([.. "Read"u8], 1), ([.. "Write"u8], 2), ([.. "rEAD"u8], 4)] });

    private static string GetKey(IndexDefinition definition, string json, out IndexKeyKind kind) =>
        Convert.ToHexStringLower(definition.GetKey(Encoding.UTF8.GetBytes(json.Replace('\'', '"')), out kind));

    private sealed record Box<T>(T V);
}
