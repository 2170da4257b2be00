using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Native;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Indexes on all supported types, under several serializer options, time zones and an unusual culture.</summary>
[Collection(nameof(IndexCorpusTests))]
[CollectionDefinition(nameof(IndexCorpusTests), DisableParallelization = true)] // the time zone belongs to the process
public sealed class IndexCorpusTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly string? _originalZone = Environment.GetEnvironmentVariable("TZ");

    public void Dispose()
    {
        SetZone(_originalZone);
        _world.Dispose();
    }

    [Theory]
    [InlineData("default", "Asia/Tokyo"), InlineData("generated", "America/St_Johns"), InlineData("custom", "UTC")]
    public void Every_supported_type_is_found_and_ordered(string options, string zone) => _world.Run(async () =>
    {
        SetZone(zone);
        CultureInfo.CurrentCulture = new("") { NumberFormat = new() { NegativeSign = "−", NumberDecimalSeparator = "," } };
        var format = options switch
        {
            "generated" => DatumFormat.Json(IndexCorpus.Json.Default),
            "custom" => DatumFormat.Json(new JsonSerializerOptions
            {
                PropertyNamingPolicy = JsonNamingPolicy.KebabCaseUpper,
                NumberHandling = JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString,
                DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
                Converters = { new JsonStringEnumConverter(JsonNamingPolicy.SnakeCaseLower) },
                WriteIndented = true,
            }),
            _ => null,
        };
        var node = await _world.StartAsync("indexes", new() { Replicas = 1 });
        Assert.Empty(await node.Collections.Database("d", schema => new IndexCorpus(schema, format)).FindFaultsAsync());
    });

    // Windows ignores the variable, so the test uses the machine's zone there.
    private static void SetZone(string? zone)
    {
        Environment.SetEnvironmentVariable("TZ", zone);
        TimeZoneInfo.ClearCachedData();
    }
}
