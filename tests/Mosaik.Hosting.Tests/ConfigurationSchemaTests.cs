using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

/// <summary>Compares the JSON schema of <c>appsettings.json</c> with the code that reads the settings.</summary>
public sealed partial class ConfigurationSchemaTests
{
    private static readonly string SchemaText = File.ReadAllText(Repository.PathOf("src", "Mosaik.Hosting", "ConfigurationSchema.json"));
    private static readonly Json.Schema.JsonSchema Schema = Json.Schema.JsonSchema.FromText(SchemaText);
    private static readonly JsonDocumentOptions AsConfiguration = new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };
    private static readonly string Id = SecretKey.FromText("one").PeerId.ToString();

    // Every key is tried with every value, so each kind of value needs its unusual spellings here.
    private static readonly string[] Texts =
    [
        "", "a key of 16 characters", "0", "1", "03", "true", "no", "On", "2.5", ".5", "2.5 s", "500ms", "1m30s", "1h 30min", "30 days", "1 week 2 hours", "2w", "10 secs",
        "1 minute", "5 milliseconds", "1hr", "P30D", "PT1M", "P1DT2H", "00:00:05.5", "1.02:03:04", "00:30", "50%", "12.5 %", "off", "512MiB", "1.5Gi", "+2 GB", "2000000", "1400B",
        "0.0.0.0:7001", "[::]:7001", "[fe80::1%1]:7001", "::1", "127.0.0.1", "127.0.0.1:1, [::1]:2,", "dns:shop-nodes:7001", $"{Id}@a:1,b:2", "public", "a, b,", "/var/lib/shop",
        "s3://bucket/shop", "0b0e8a0c-6f0e-4f5e-9d52-1c1f0f6d6f11", "Available", "Majority:3", "Majority : 3 : 10", $"Strict:{Id},", "Json", "Postcard",
        .. Enum.GetNames<Reach>(), .. Enum.GetNames<GroupRole>(), .. Enum.GetNames<Quic.CongestionControl>(), .. Enum.GetNames<Allowances>(), string.Join(", ", Enum.GetNames<Allowances>()),
    ];

    private static readonly string[] Values =
    [
        "null", "true", "false", "0", "1", "3", "0.5", "1400", "2000000",
        .. Texts.SelectMany(static text => new[] { text, text.ToUpperInvariant(), $"\uFEFF {text.ToLowerInvariant()}\r\n" }).Select(static text => JsonSerializer.Serialize(text)),
        .. Texts.Select(static text => JsonSerializer.Serialize(text)).SelectMany(static json => new[] { $"[{json},\"\"]", $"{{\"1\":{json}}}" }),
    ];

    [Fact]
    public void Every_value_that_the_host_reads_is_valid()
    {
        foreach (var (section, key) in GetKeys())
        {
            var accepted = Values.Select(value => Nest([.. section, key], value)).Where(IsReadByHost).ToList();

            // Null and the empty texts pass for every key.
            Assert.True(accepted.Count > 4, $"The list of values has none for {key}.");
            Assert.All(accepted, static json => Assert.True(IsValid(json), json));
        }
    }

    [Fact]
    public void Every_suggested_value_is_read_by_the_host()
    {
        var suggestions = (
            from setting in GetKeys()
            let rule = GetProperties(setting.Section is [_] ? "mosaikKeyedNode" : "mosaikLocks")[setting.Key]
            from value in (rule?["items"] ?? rule)?["anyOf"]?[0]?["enum"]?.AsArray() ?? []
            select Nest([.. setting.Section, setting.Key], JsonSerializer.Serialize(value))).ToList();

        Assert.Contains("""{"Mosaik":{"Allow":"TemporaryDirectory"}}""", suggestions);
        Assert.All(suggestions, static json => Assert.True(IsReadByHost(json), json));
    }

    [Theory, InlineData("", "mosaikKeyedNode"), InlineData("Groups:counter:", "mosaikGroup"), InlineData("Collections:stock:", "mosaikCollection")]
    [InlineData("Collections:mail:", "mosaikCollection"), InlineData("Locks:", "mosaikLocks")]
    public async Task A_section_has_the_keys_that_the_host_knows(string section, string definition)
    {
        using var host = Hosts.Build(
            static s => s.AddMosaikLocks().AddMosaik("shop", Hosts.FastShutdown)
                .AddGroup("counter", static _ => new Counter(), key: GroupKey.Generate()).AddMap<string, int>("stock").AddWorkQueue<int>("mail"),
            "Replicas=1", $"{section}Unknown=1");
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync(TestContext.Current.CancellationToken));
        Assert.StartsWith($"Mosaik:{section}Unknown is not a known setting", error.Message, StringComparison.Ordinal);
        var keys = error.Message.Split("Valid settings: ")[1].TrimEnd('.').Split(", ");

        Assert.Equal(keys.Order(StringComparer.Ordinal), GetProperties(definition).Select(static p => p.Key).Order(StringComparer.Ordinal));
        Assert.All(keys, key => Assert.True(IsValid(Nest($"Mosaik:{section}{key.ToUpperInvariant()}".Split(':'), "null")), key));
    }

    [Theory]
    [InlineData("""{ "Logging": { "LogLevel": { "Mosaik": "Debug" } }, "Mosaik:Replicas": 3, "Mosaik": null }""")]
    [InlineData("""{ "Mosaik": { "Groups:counter:Safety": "Available", "Listen:0": "0.0.0.0:7001", "Peers": [], "Tags": [ 1, true ] } }""")]
    [InlineData("""{ "Mosaik": { "Groups": { "counter:Role": "Learner", "jobs": { "Key": 1, "Format": "json", "IgnoreLateWrites": "yes" } } } }""")]
    [InlineData("""{ "Mosaik": { "Collections": { "shop:stock": { "IsStored": true }, "shop": { "orders": { "Format": "Postcard" } } } } }""")]
    [InlineData("""{ "Mosaik": { "Networks": { "eu": { "Replicas": "3", "Locks": { "Safety": "Majority:3" }, "Groups": { "counter": {} } } } } }""")]
    public void Nested_and_flattened_sections_are_valid(string json) => Assert.True(IsValid(json));

    [Theory]
    [InlineData("Peer", "\"dns:shop-nodes:7001\""), InlineData("Replicas", "0"), InlineData("Replicas", "\"three\""), InlineData("Replicas", "2.5")]
    [InlineData("Mdns", "\"perhaps\""), InlineData("Mdns", "2"), InlineData("Reach", "\"Everywhere\""), InlineData("Format", "\"Xml\"")]
    [InlineData("Listen", "7001"), InlineData("Listen", "[\"7001\"]"), InlineData("Listen", "\"localhost:7001\""), InlineData("Peers", "[{\"Host\":\"a\"}]")]
    [InlineData("ShutdownTimeout", "\"soon\""), InlineData("ShutdownTimeout", "\"2 months\""), InlineData("ShutdownTimeout", "-1"), InlineData("MemoryQuota", "50")]
    [InlineData("ShutdownTimeout", "\"00:30\""), InlineData("Locks:QuorumHoldTime", "\"10:00\"")]
    [InlineData("Allow", "[\"Everything\"]"), InlineData("Allow", "\"TemporaryDirectory,Everything\""), InlineData("Network", "[\"shop\"]")]
    [InlineData("Locks:Safety", "\"Majority\""), InlineData("Locks:Safety", "3"), InlineData("Locks:Role", "\"Leader\""), InlineData("Locks:Format", "\"Json\"")]
    public void A_value_that_the_host_rejects_is_invalid(string key, string value)
    {
        var json = Nest($"Mosaik:{key}".Split(':'), value);
        Assert.False(IsReadByHost(json));
        Assert.False(IsValid(json));
        Assert.False(IsValid(Nest($"Mosaik:Networks:eu:{key}".Split(':'), value)));
    }

    [Theory, InlineData("Groups:counter:Safty"), InlineData("Collections:stock:Safety"), InlineData("Collections:stock:Key"), InlineData("Groups:Safety")]
    public void A_mistake_in_a_named_section_is_invalid(string key) => Assert.False(IsValid(Nest($"Mosaik:{key}".Split(':'), "\"Majority\"")));

    [Fact]
    public void The_settings_of_the_templates_samples_and_manual_are_valid()
    {
        var files = Find("appsettings*.json", "samples", "src").ToList();
        var listings = Find("*.md", "docs", "src").SelectMany(static page => ListingPattern().Matches(page)).Select(static match => match.Groups["json"].Value).ToList();

        // The template also suggests settings in comments.
        var uncommented = files.Select(static file => CommentedSettingPattern().Replace(file, "")).Except(files, StringComparer.Ordinal).ToList();

        Assert.NotEmpty(listings);
        Assert.NotEmpty(uncommented);
        Assert.All(files.Concat(uncommented).Concat(listings), static json => Assert.True(IsValid(json), json));

        static IEnumerable<string> Find(string pattern, params string[] directories) =>
            directories.SelectMany(directory => Directory.GetFiles(Repository.PathOf(directory), pattern, SearchOption.AllDirectories)).Select(File.ReadAllText);
    }

    // The locks have exactly the replication settings, which groups and collections share.
    private static IEnumerable<(string[] Section, string Key)> GetKeys() =>
    [
        .. NodeSettings.Names.Where(static key => typeof(NodeSettings).GetProperty(key) is not null).Select(static key => (new[] { "Mosaik" }, key)),
        .. ReplicationSettings.Keys.Select(static key => (new[] { "Mosaik", "Locks" }, key)),
    ];

    private static JsonObject GetProperties(string definition) => Assert.IsType<JsonObject>(JsonNode.Parse(SchemaText)?["definitions"]?[definition]?["properties"]);

    private static string Nest(string[] path, string value) => string.Concat(path.Select(static key => $"{{\"{key}\":")) + value + new string('}', path.Length);

    private static bool IsValid(string json) => Schema.Evaluate(JsonElement.Parse(json, AsConfiguration)).IsValid;

    // No node is started, because the values name hosts.
    private static bool IsReadByHost(string json)
    {
        using var stream = new MemoryStream(Encoding.UTF8.GetBytes(json));
        var section = new SettingsSection(new ConfigurationBuilder().AddJsonStream(stream).Build(), "Mosaik");
        try
        {
            NodeSettings.Read(section);
            section.GetSection("Locks").Bind(new GroupOptions());
            return true;
        }
        catch (MosaikConfigurationException)
        {
            return false;
        }
    }

    [GeneratedRegex("""```json\n(?<json>\{[^`]*"Mosaik"[^`]*)```""", RegexOptions.NonBacktracking)]
    private static partial Regex ListingPattern();

    [GeneratedRegex("""// (?="\w+":)""", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex CommentedSettingPattern();
}
