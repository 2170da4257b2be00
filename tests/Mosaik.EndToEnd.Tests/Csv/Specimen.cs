using System.Text.Json;
using System.Text.Json.Serialization;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>A row with a member for every kind of CSV cell.</summary>
internal sealed record Specimen(
    string? Text, char Letter, Uri Link, Guid Code, Version Release, bool Flag, byte Tiny, int? Count, long Big, ulong Huge, Int128 Wide, decimal Price, double Weight, float Ratio,
    Specimen.Stage Numbered, [property: JsonConverter(typeof(JsonStringEnumConverter<Specimen.Stage>))] Specimen.Stage Named, Specimen.Rights Allowed, byte[]? Photo,
    DateOnly Day, TimeOnly Clock, TimeSpan Length, DateTime Wall, DateTime Utc, DateTimeOffset Instant,
    List<string?> Tags, decimal[] Prices, TimeSpan[] Laps, int[][] Grid, Dictionary<string, int> Scores, Specimen.Place? Home)
{
    private static readonly string?[] Texts =
    [
        "Zoë", null, "", " ", "=1+1", "007", "1.234", "'", "a,\"b\";c\nd", @"\D", "TRUE", "MARCH1", "NULL", "{a}", @"\x41", "😀\t", "a\r\nb", "wahr", "Mai 5", "Mo 1.2.2030",
        "Monday, January 5, 2030", "\\J\"a\"", "\u00a0x", "1e5", "12:30", "50%", "-x", "@a",
    ];

    private static readonly decimal[] Decimals = [1.234m, 0.234m, -1234.567m, 12.5m, 1.50m, 0, decimal.MaxValue, 0.0000000000000000000000000001m];
    private static readonly double[] Doubles = [1 / 7.0, 1.234, 1e-7, 1.234e25, double.MaxValue, double.Epsilon, 1e21, 0];
    private static readonly TimeSpan[] Lengths = [TimeSpan.FromHours(26), TimeSpan.FromHours(-36.5), TimeSpan.FromDays(1), TimeSpan.Zero, TimeSpan.FromSeconds(-0.5), TimeSpan.FromDays(1_000_000)];

    public enum Stage { New, InProgress, Done }

    [Flags]
    public enum Rights { None = 0, Read = 1, Write = 2 }

    /// <summary>Creates rows that start with the edge cases. All times are multiples of <paramref name="tickStep"/>.</summary>
    public static Specimen[] Generate(int count, long tickStep)
    {
        var random = new Random(1);
        return [.. Enumerable.Range(0, count).Select(Create)];

        Specimen Create(int i) => new(
            Pick(Texts, i, NextText), "a= 7'\"é"[i % 7], new($"https://example.org/?q={i},1"), new(NextBytes(16)), new(1, i), i % 2 == 0, (byte)random.Next(256),
            i % 3 == 0 ? null : random.Next(int.MinValue, int.MaxValue), long.MinValue >> (i % 64), ulong.MaxValue >> (i % 64), Int128.MaxValue >> (i % 128),
            Pick(Decimals, i, NextDecimal), Pick(Doubles, i, () => Math.Round(random.NextDouble(), random.Next(16)) * Math.Pow(10, random.Next(-25, 25))), (float)NextDecimal(),
            (Stage)(i % 3), (Stage)(i % 3), (Rights)(i % 4), i % 5 == 4 ? null : NextBytes(i % 7),
            DateOnly.FromDateTime(NextTime()), TimeOnly.FromDateTime(NextTime()), Pick(Lengths, i, () => NextTime() - NextTime()), NextTime(), DateTime.SpecifyKind(NextTime(), DateTimeKind.Utc),
            new(NextTime(), TimeSpan.FromMinutes(30 * random.Next(-20, 20))),
            [.. Texts.Skip(i % Texts.Length).Take(i % 4)], [.. Decimals.Take(i % 3)], [.. Lengths.Take(i % 4)], i % 2 == 0 ? [] : [[1, i], [-3, 4]],
            new() { [$"k\"{i}"] = i }, i % 2 == 0 ? null : new(NextText(), NextDecimal()));

        static T Pick<T>(T[] edges, int i, Func<T> next) => i < edges.Length ? edges[i] : next();
        string NextText() => random.GetString("aeMZä019 .,;:-+=/'\"\\{}\n\r", random.Next(8));
        decimal NextDecimal() => new(random.Next() >> random.Next(31), random.Next(3) == 0 ? random.Next() : 0, 0, random.Next(2) == 0, (byte)random.Next(7));
        byte[] NextBytes(int length) => [.. Enumerable.Range(0, length).Select(_ => (byte)random.Next(256))];

        DateTime NextTime()
        {
            var ticks = random.NextInt64(TimeSpan.TicksPerDay, DateTime.MaxValue.Ticks - TimeSpan.TicksPerDay);
            long[] steps = [tickStep, TimeSpan.TicksPerMillisecond, TimeSpan.TicksPerSecond, TimeSpan.TicksPerDay];
            return new(ticks - (ticks % steps[random.Next(steps.Length)]));
        }
    }

    /// <summary>Describes the members that differ. As in C#, numbers are compared by value, and times with an offset as instants.</summary>
    public IEnumerable<string> FindDifferences(Specimen other) =>
        from pair in ToJson().EnumerateObject().Zip(other.ToJson().EnumerateObject())
        where !JsonElement.DeepEquals(pair.First.Value, pair.Second.Value)
        select $"{pair.First} became {pair.Second}";

    private JsonElement ToJson() => JsonSerializer.SerializeToElement(this with { Instant = Instant.ToUniversalTime() });

    public sealed record Place(string City, decimal Height);
}
