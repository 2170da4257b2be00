namespace Mosaik.Architecture.Tests.Releases;

/// <summary>The rules by which <see cref="LatestReleaseTests"/> finds a break that the changelog lacks.</summary>
public sealed class BreakTests
{
    private static readonly Changelog Changelog = new("""
        # Changelog

        ## [2.0.0]

        - Delete `NetworkOptions.Former` from your code. The metric `mosaik.a.b` and the option `--old-port` are gone, and so is Prose.

        ## [1.0.0]

        - Delete `Earlier` from your code.
        """);

    [Fact, Slow]
    public void A_program_with_a_removed_member_compiles_only_after_its_upgrade_step()
    {
        const string code = "_ = new Mosaik.NetworkOptions { Replicas = 1, Former = 3 };";
        var steps = new UpgradeSteps(["# a comment", "> Delete `NetworkOptions.Former`", @", Former = \d =>", "Absent => Present"], Changelog);
        Assert.Contains("Former", Assert.Single(Compile(code)), StringComparison.Ordinal);
        Assert.Empty(Compile(steps.Apply(code)));
        Assert.Equal(["Absent"], steps.UnusedPatterns);

        static string[] Compile(string text) =>
            new DocumentedProgram("program", new Dictionary<string, string>(StringComparer.Ordinal) { ["Program.cs"] = text }).Compile("Program", Stream.Null);
    }

    [Theory]
    [InlineData("> Delete `Other`", "Other =>"), InlineData("> Delete `Earlier`", "Earlier =>"), InlineData("> ", "Former =>"), InlineData("Former =>")]
    [InlineData("> Delete `NetworkOptions.Former`", "Former")]
    public void An_edit_needs_a_step_in_the_current_section(params string[] lines) => Assert.Throws<FormatException>(() => new UpgradeSteps(lines, Changelog));

    [Theory]
    [InlineData("Former", true), InlineData("mosaik.a.b", true), InlineData("--old-port", true)]
    [InlineData("NetworkOptions", false), InlineData("Form", false), InlineData("mosaik.a", false), InlineData("--old", false)]
    [InlineData("Prose", false), InlineData("Earlier", false)]
    public void A_name_counts_as_a_whole_word_in_backticks(string name, bool isNamed) => Assert.Equal(isNamed, Changelog.Names(name));

    [Theory]
    [InlineData("A.Map<!0, !1>.Get``1(!!0 key) : !1", "Get"), InlineData("A.Map<!0, !1>.Count : System.Int32 { get }", "Count")]
    [InlineData("A.Map<!0, !1>.new(System.Int32 size)", "Map"), InlineData("A.Map<!0, !1> is System.IDisposable", "Map")]
    [InlineData("static class A.Gone", "Gone"), InlineData("A.Gone.Run() : System.Void", "Gone"), InlineData("enum A.Map<!0, !1>.Kind", "Kind")]
    [InlineData("A.Map<!0, !1>.Get(!0 key) : !1", "")]
    public void A_line_that_the_API_lacks_gives_its_member_or_type(string line, string name) => Assert.Equal(
        name, GetNames(RemovedNames.InApi([line], new HashSet<string>(["sealed class A.Map<!0, !1>", "A.Map<!0, !1>.Get(!0 key) : !1"], StringComparer.Ordinal))));

    [Theory]
    [InlineData("`-y`, `--yes`", "`--yes`", "-y"), InlineData("`list`, `verify`", "`list`", "--since"), InlineData("`--json`, `--peer`", "`--peer`", "--json")]
    [InlineData("`-p`, ", "", "-p"), InlineData("mosaik backup verify", "mosaik backup check", "mosaik backup verify"), InlineData("Skips", "Omits", "")]
    public void An_option_or_a_command_that_the_CLI_lacks_is_found(string before, string after, string name)
    {
        const string page = """
            ## Common options
            | `-p`, `--peer ID` | A seed node. |
            ## backup
            | `mosaik backup list URL` | Lists periods. |
            | `mosaik backup verify URL` | Checks objects. |
            | `--since TIME` | Reads less. | `list`, `verify` |
            | `-y`, `--yes` | Skips the prompt. | All |
            | [Common options](#common-options) | `--json`, `--peer` | `list` |
            """;
        Assert.Equal(name, GetNames(RemovedNames.InCli(GetLines(page), GetLines(page.Replace(before, after, StringComparison.Ordinal)))));
    }

    [Fact]
    public void A_key_that_one_section_lacks_is_found() => Assert.Equal("Secret", GetNames(RemovedNames.InConfiguration(
        ["<!-- generated -->", "## Node", "| `Secret` | A key. |", "## Group", "| `Secret` | A key. |", "| `Role` | A role. |"],
        ["<!-- generated -->", "## Node", "| `Secret` | A key. |", "## Group", "| `Role` | Replaces `Secret`. |"])));

    [Fact]
    public void A_metric_that_is_gone_is_found() =>
        Assert.Equal("mosaik.a.old", GetNames(RemovedNames.InMetrics(["| `mosaik.a.new` | `mosaik.a.old` |"], ["| `mosaik.a.new` | gauge |"])));

    private static string[] GetLines(string text) => text.ReplaceLineEndings("\n").Split('\n');

    private static string GetNames(IEnumerable<(string Name, string Subject)> removed) => string.Join(", ", removed.Select(static each => each.Name).Distinct(StringComparer.Ordinal));
}
