using System.Text;
using Microsoft.Extensions.Configuration;
using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>The parsers that the configuration, the options and the CLI share.</summary>
public sealed class TextParserTests
{
    private static readonly string[] Prefixes = ["", "0 0 ", "P", "dns:", "file:///", "https://a/", "Strict:", "2026-12-27T10:00:00.", $"{SecretKey.FromText("a").PeerId}@"];

    private static readonly (string Open, string Close)[] Patterns =
        [("1,", "1,"), ("(", ")"), ("[", "]"), ("{\"a\":", "}"), ("9", "9"), ("1-", "1-"), ("a:1,", "a:1,"), ("1s", "1s"), ("a/", "../"), ("${", "}"), ("a.", ":1"), ("\e1", "@")];

    private static readonly Dictionary<string, Action<string>> Parsers = new(
        NodeSettings.Names.Except(["Groups", "Collections", "Locks", "Networks"], StringComparer.Ordinal)
            .Select(static name => KeyValuePair.Create<string, Action<string>>($"Mosaik:{name}", text => Read((name, text)))),
        StringComparer.Ordinal)
    {
        ["list item"] = static text => Read(("Peers:0", text)),
        ["safety"] = static text => CreateSection(("Safety", text)).GetValue("Safety", SafetyText.Parse, Safety.Available),
        ["duration"] = static text => DurationText.Parse(text),
        ["time"] = static text => BackupLocation.ParseTime(text),
        ["cron"] = static text => ScheduleDeclaration.Create("name", text),
        ["schedule name"] = static text => ScheduleDeclaration.Create(text, "@daily"),
        ["bind address"] = static text => NetworkOptions.ParseBindAddress(text),
        [nameof(EndpointAddress)] = static text => EndpointAddress.Parse(text),
        [nameof(TransportAddress)] = static text => TransportAddress.Parse(text),
        [nameof(PeerId)] = static text => PeerId.Parse(text, null),
        [nameof(SecretKey)] = static text => SecretKey.Parse(text),
        [nameof(GroupKey)] = static text => GroupKey.Parse(text),
        [nameof(GroupCheckpoint)] = static text => GroupCheckpoint.Parse(text),
        [nameof(TableCheckpoint)] = static text => TableCheckpoint.Parse(text),
        ["Backup"] = static text => new NetworkOptions { Backup = text }.Validate(),
        ["MemoryQuota"] = static text => new NetworkOptions { MemoryQuota = text }.Validate(),
        ["ClusterId"] = static text => new NetworkOptions { ClusterId = text }.Validate(),
        ["Peers"] = static text => new NetworkOptions { Peers = [text] }.Validate(),
        ["DhtNodes"] = static text => new NetworkOptions { DhtNodes = [text] }.Validate(),
        ["Relay"] = static text => new NetworkOptions { Relay = RelayMode.FromSetting([text]) }.Validate(),
    };

    // The shorter texts pass the length checks, so they reach the parsers themselves, and some of them are valid.
    [Theory, Slow]
    [InlineData(10 << 20), InlineData(10_000), InlineData(150)]
    public void Repeated_and_nested_text_costs_little_memory_and_gets_a_short_message(int length)
    {
        var random = new SimulationRandom((ulong)length);
        var isTooLong = length > SettingText.MaxLength;
        foreach (var (open, close) in Patterns.Concat(Patterns))
        {
            var count = length / (open.Length + close.Length);
            var text = new StringBuilder().Insert(0, close, count).Insert(0, open, count).Insert(0, Prefixes[random.NextUInt64() % (ulong)Prefixes.Length]).ToString();
            foreach (var (name, parse) in Parsers)
            {
                var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
                var error = Record.Exception(() => parse(text));
                var allocated = GC.GetAllocatedBytesForCurrentThread() - allocatedBefore;
                var isExpected = error is null ? !isTooLong : error is FormatException or ArgumentException or MosaikConfigurationException && error.Message.Length < 1000;
                Assert.True(
                    isExpected && allocated < (isTooLong ? 1 << 20 : 8 << 20),
                    $"{name} allocated {allocated} bytes for {SettingText.Visible(text)}: {error?.GetType()} {SettingText.Visible(error?.Message ?? "accepted")}");
            }
        }
    }

    [Theory]
    [InlineData(90, "90|1m30s|01m30s|00h01m30s|1.5m|1 min 30 sec|PT1M30S|pt90s|00:01:30|90000MS")]
    [InlineData(28 * 86_400, "28D|28 days|4w|P28D|P4W|P27DT24H|672h0m0s|28.00:00:00|28:00:00:00")]
    public void Durations_have_their_usual_spellings(int seconds, string texts) =>
        Assert.All(texts.Split('|'), text => Assert.Equal(TimeSpan.FromSeconds(seconds), DurationText.Parse(text)));

    [Theory]
    [InlineData("ambiguous", "24:00:00|168:00:00|36:30:00|00:30|10:00|0:5|90:00|1.12:00")]
    [InlineData("between 1 ms and 365 days", "730d|0|53w|-00:00:01|NaN")]
    [InlineData("not a duration", "1M|P1M|p1m|P1Y|1m30|1s1m|1 000s|-1s|s|P|1: 30|:30")]
    public void An_invalid_duration_is_explained(string problem, string texts) => AssertRefused(problem, texts, static text => DurationText.Parse(text));

    [Theory]
    [InlineData(3L << 29, "1.5Gi|1536 MiB|1536mi|1610612736")]
    [InlineData(2_500_000_000L, "2.5G|2500MB|2500M|0.0025TB|62.5 %")]
    [InlineData(null, "512|0.5|512m|1,5GB|101%|0%|-1Gi|99999999999999999999Ti|1e9")]
    public void Quotas_have_their_usual_spellings(long? bytes, string texts) =>
        Assert.All(texts.Split('|'), text => Assert.Equal(bytes, QuotaSetting.Parse(text)?.GetLimitBytes(4_000_000_000, 100)));

    [Theory]
    [InlineData(0, "2026-12-27T10:00Z|2026-12-27 10:00:00z|2026-12-27 10:00:00 UTC|2026-12-27 11:00:00 +01:00|2026-12-27T15:30:00+0530")]
    [InlineData(0, "20261227T100000Z|Sun, 27 Dec 2026 10:00:00 GMT|2026-12-27 10:00:00 +0000 UTC")]
    [InlineData(123, "2026-12-27T10:00:00.123456789Z|2026-12-27 05:00:00.123456-05|2026-12-27T10:00:00,123456789+00:00")]
    public void Times_have_their_usual_spellings(int milliseconds, string texts) => Assert.All(texts.Split('|'), text => Assert.Equal(
        new DateTimeOffset(2026, 12, 27, 10, 0, 0, milliseconds, TimeSpan.Zero).ToUnixTimeMilliseconds(),
        BackupLocation.Parse($"s3://bucket/shop@{text}").Time?.ToUnixTimeMilliseconds()));

    [Theory]
    [InlineData("Windows path", @"D:\backups\shop|file:///C:/shop|file:/C:/shop")]
    [InlineData("three slashes", @"\\nas\backups|file://nas/backups|file:////nas/backups|backups/shop")]
    [InlineData("%23", "file:///b/c#/shop|s3://bucket/shop # nightly")]
    [InlineData("%3F", "file:///b/shop?env=test")]
    [InlineData("%40", "file:///home/ann@example.com/backups")]
    [InlineData("time zone", "file:///b@2026-12-27|file:///b@2026-12-27 10:00|file:///b@2026-12-27 10:00 CST|file:///b@")]
    public void A_location_that_would_mean_another_place_is_refused(string problem, string texts) =>
        AssertRefused(problem, texts, static text => BackupLocation.Parse(text, isWindows: false));

    [Theory]
    [InlineData(false, "/b/c#", "file:///b/c%23|file:/b/c%23|file://localhost/b/c%23")]
    [InlineData(true, @"\\nas\b\shop", @"\\nas\b\shop|file://nas/b/shop")]
    [InlineData(true, @"C:\shop", @"C:\shop|file:///C:/shop")]
    public void Locations_have_their_usual_spellings(bool isWindows, string path, string texts) =>
        Assert.All(texts.Split('|'), text => Assert.Equal(path, BackupLocation.Parse(text, isWindows).Url.LocalPath));

    [Fact]
    public void An_empty_value_is_unset_unless_the_default_exposes_data()
    {
        var settings = Read(("Backup", ""), ("BackupKey", ""), ("RestoreFrom", "\r"), ("ClusterId", " "), ("PreviousKey", ""), ("BackupRetention", ""));
        Assert.True(settings is { Backup: null, BackupKey: null, RestoreFrom: null, ClusterId: null, PreviousKey: null, BackupRetention: null });
        Assert.True(new NetworkOptions { Backup = "", RestoreFrom = "", ClusterId = "" } is { Backup: null, RestoreFrom: null, ClusterId: null });
        Assert.Throws<MosaikConfigurationException>(static () => Read(("Backup", "file:///b"), ("BackupKey", "")));
        Assert.Throws<MosaikConfigurationException>(static () => Read(("Key", "")));
    }

    private static void AssertRefused(string problem, string texts, Action<string> parse) =>
        Assert.All(texts.Split('|'), text => Assert.Contains(problem, Assert.Throws<FormatException>(() => parse(text)).Message, StringComparison.Ordinal));

    private static NodeSettings Read(params (string Name, string? Text)[] values) => NodeSettings.Read(CreateSection(values));

    private static SettingsSection CreateSection(params (string Name, string? Text)[] values) => new(
        new ConfigurationBuilder().AddInMemoryCollection(values.Select(static value => KeyValuePair.Create($"Mosaik:{value.Name}", value.Text))).Build(), "Mosaik");
}
