using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>Enums in the default JSON format.</summary>
public sealed class JsonEnumTests
{
    private static readonly IDatumCodec<Card> Codec = DatumFormat.Json().GetCodec<Card>();
    private static readonly Card Sample = new(Tier.Gold, Tier.Basic, FileShare.Read | FileShare.Delete, Color.Red, new() { [Tier.Gold] = (Tier)7 });

    public enum Tier
    {
        Basic,
        Gold,
    }

    [JsonConverter(typeof(JsonStringEnumConverter<Color>))]
    public enum Color
    {
        Red,
    }

    [Fact]
    public void They_are_written_as_the_serializer_writes_them() => Assert.Equal(JsonSerializer.Serialize(Sample), Encode(Sample));

    [Theory]
    [InlineData("""{"Tier":1,"Former":0,"Share":5,"Color":"Red","Next":{"Gold":7}}""")]
    [InlineData("""{"Tier":"Gold","Former":"Basic","Share":"Read, Delete","Color":"Red","Next":{"Gold":7}}""")]
    public void Numbers_and_names_are_read(string json)
    {
        Assert.True(Codec.TryDecode(Encoding.UTF8.GetBytes(json), out var card));
        Assert.Equal(Encode(Sample), Encode(card));
    }

    [Fact]
    public void An_unknown_name_is_not_read() => Assert.False(Codec.TryDecode("""{"Tier":"Platinum"}"""u8, out _));

    private static string Encode(Card card)
    {
        var buffer = new ArrayBufferWriter<byte>();
        Codec.Encode(card, buffer);
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    public sealed record Card(Tier Tier, Tier? Former, FileShare Share, Color Color, Dictionary<Tier, Tier> Next);
}
