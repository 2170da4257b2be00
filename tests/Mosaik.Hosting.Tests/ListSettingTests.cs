using System.Text;
using Microsoft.Extensions.Configuration;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>The last configuration source that sets a list replaces the lists of all earlier sources.</summary>
public sealed class ListSettingTests
{
    private static readonly (string Name, string First, string Second, string Third, Func<NodeSettings, string> Format)[] Lists =
    [
        ("Peers", "dns:a:1", "dns:b:1", "dns:c:1", static settings => string.Join(',', settings.Peers)),
        ("Listen", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", static settings => string.Join(',', settings.Listen)),
        ("Relays", "https://a", "https://b", "https://c", static settings => string.Join(',', settings.Relays)),
        ("DhtNodes", "a:1", "b:1", "c:1", static settings => string.Join(',', settings.DhtNodes)),
        ("Tags", "a", "b", "c", static settings => string.Join(',', settings.Tags.Select(static tag => tag.Name))),
        ("Allow", "OpenNetwork", "NoQuorum", "NoPeers", static settings => $"{settings.Allow}".Replace("None", "", StringComparison.Ordinal).Replace(" ", "", StringComparison.Ordinal)),
    ];

    // #1, #2 and #3 stand for valid items. A source is a JSON value, or variables that start with = or a colon.
    [Theory]
    [InlineData("""["#1", "#2"]""", "=#3", "#3"), InlineData("""["#1", "#2"]""", "=#1", "#1"), InlineData("""["#1", "#2"]""", """["#3"]""", "#3")]
    [InlineData("\"#1,#2\"", """["#3"]""", "#3"), InlineData("\"#1\"", ":0=#2 :1=#3", "#2,#3"), InlineData("""["#1", "#2"]""", ":0=#3", "#3")]
    [InlineData("""["#1", "#2"]""", "=", ""), InlineData("""["#1", "#2"]""", "[]", ""), InlineData("""["#1", "#2"]""", "null", ""), InlineData("=#1", "\"\"", "")]
    [InlineData("""["#1", "#2"]""", """["#3", ""]""", "#3"), InlineData("=", ":eu=#3", "#3"), InlineData("""["#1", "#2"]""", "", "#1,#2")]
    public void The_last_source_replaces_a_list(string earlier, string later, string expected)
    {
        foreach (var (name, first, second, third, format) in Lists)
        {
            Assert.All(Combine(name, Fill(earlier), Fill(later)), section => Assert.Equal(Fill(expected), format(NodeSettings.Read(section))));

            string Fill(string text) => new StringBuilder(text).Replace("#1", first).Replace("#2", second).Replace("#3", third).ToString();
        }
    }

    [Theory]
    [InlineData("""["a", "b"]""", ":1=c", "only some items"), InlineData("""["a", "b"]""", ":0=", "only some items"), InlineData("\"a\"", ":eu=c", "only some items")]
    [InlineData("", "=a :0=b", "both as one value and as separate items")]
    public void A_source_that_edits_or_mixes_a_list_is_refused(string earlier, string later, string problem) => Assert.All(Combine("Tags", earlier, later), section =>
    {
        var message = Assert.Throws<MosaikConfigurationException>(() => NodeSettings.Read(section)).Message;
        Assert.StartsWith("Mosaik:Tags ", message, StringComparison.Ordinal);
        Assert.Contains(problem, message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_nested_section_and_a_chained_section_follow_the_same_rule()
    {
        var staging = new ConfigurationBuilder().AddInMemoryCollection([new("Staging:Mosaik:Networks:eu:Peers:0", "dns:c:1")]).Build().GetSection("Staging");
        var configuration = Add(new ConfigurationBuilder(), "Networks:eu:Peers", """["dns:a:1", "dns:b:1"]""").AddConfiguration(staging).Build();
        Assert.Equal(["dns:c:1"], NodeSettings.Read(new SettingsSection(configuration, "Mosaik").GetSection("Networks").GetSection("eu")).Peers);
    }

    // A host chains its own configuration in front of the application's, and tests chain theirs behind it.
    private static IEnumerable<SettingsSection> Combine(string name, string earlier, string later) => new[]
    {
        Add(Add(new ConfigurationBuilder(), name, earlier), name, later),
        Add(new ConfigurationBuilder(), name, earlier).AddConfiguration(Add(new ConfigurationBuilder(), name, later).Build()),
        new ConfigurationBuilder().AddConfiguration(Add(Add(new ConfigurationBuilder(), name, earlier), name, later).Build()),
    }.Select(static builder => new SettingsSection(builder.Build(), "Mosaik"));

    private static IConfigurationBuilder Add(IConfigurationBuilder builder, string name, string source) => source is [] or ['=' or ':', ..]
        ? builder.AddInMemoryCollection(source.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static variable => variable.Split('='))
            .Select(parts => KeyValuePair.Create<string, string?>($"MOSAIK:{name}{parts[0]}", parts[1])))
        : builder.AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes($$"""{ "Mosaik": { "{{name}}": {{source}} } }""")));
}
