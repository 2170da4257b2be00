namespace Mosaik.Architecture.Tests;

/// <summary>Excluding a released test hides a break, unless the upgrade steps tell users about it.</summary>
public sealed class CorrectedResultTests
{
    private const string Results = "tests/compat/corrected-results.txt", Page = "docs/upgrading.md";

    private static readonly string[] Exemptions = ["no step: a message", "no step: timing", "no step: a refused call now succeeds"];

    [Fact]
    public void Every_change_of_documented_behavior_links_to_its_upgrade_step()
    {
        // A heading does not count, because it would not show that a step describes this change.
        var text = File.ReadAllText(Repository.PathOf(Page));
        var steps = MarkdownPage.Read(Page).Anchors.Where(anchor => text.Contains($"- <a id=\"{anchor}\">", StringComparison.Ordinal));
        var allowed = steps.Select(static anchor => $"{Page}#{anchor}").Concat(Exemptions).ToHashSet(StringComparer.Ordinal);
        SourceText.AssertNone(
            from entry in SourceText.Lines(Results)
            where entry.Line is not ("" or ['#', ..])
            where entry.Line.Split(" | ") is not [_, _, var step] || !allowed.Contains(step)
            select $"{Results}:{entry.Number}: the third column must link to the anchor of an upgrade step in {Page}");
    }

    [Fact]
    public void A_changed_rule_is_never_exempt_from_a_step() => SourceText.AssertNone(
        from entry in SourceText.Lines(Results)
        where entry.Line.Split(" | ") is [not ['#', ..], var reason, var step]
            && reason.StartsWith("changed rule:", StringComparison.Ordinal) && !step.StartsWith(Page, StringComparison.Ordinal)
        select $"{Results}:{entry.Number}: a changed rule breaks a promise, so it needs an upgrade step in {Page}");
}
