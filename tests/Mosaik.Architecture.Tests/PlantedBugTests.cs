using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Text;
using Mosaik.Simulation.Mutants;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that every mutant's original code occurs exactly once in its source file, as the mutation tests (<c>eng/mutation/run</c>) require.
/// This gives quick feedback when such code is changed or moved.
/// </summary>
public sealed class PlantedBugTests
{
    private static readonly string Folder = Repository.PathOf("tests", "Mosaik.Simulation", "Mutants");

    public static TheoryData<string> Catalogues => [.. MutationSource.Catalogues(Folder).Select(Path.GetFileName).OfType<string>()];

    [Theory, MemberData(nameof(Catalogues))]
    public void The_source_has_the_place_of_every_planted_bug(string catalogue) => SourceText.AssertNone(
        from bug in MutationSource.ReadAll(Path.Combine(Folder, catalogue))
        group bug by bug.SourcePath into changed
        let path = Repository.PathOf(changed.Key)
        let text = File.Exists(path) ? File.ReadAllText(path) : null
        from bug in changed
        let places = text is null ? 0 : bug.FindIn(text).Count
        where places != 1
        select $"{bug.Name} ({catalogue}): {(text is null ? "there is no file" : $"its original code occurs {places} times instead of once in")} {changed.Key}");

    /// <summary>One build contains all mutants, each behind a switch, so their spans may nest but must not partially overlap.</summary>
    [Fact]
    public void No_two_places_overlap_in_part() => SourceText.AssertNone(
        from bug in MutationSource.Catalogues(Folder).SelectMany(MutationSource.ReadAll)
        group bug by Repository.PathOf(bug.SourcePath) into changed
        where File.Exists(changed.Key)
        let text = File.ReadAllText(changed.Key)
        let places = changed.SelectMany(bug => bug.FindIn(text).Select(place => (bug.Name, place.Start, place.End))).ToList()
        from first in places
        from second in places
        where first.Start < second.Start && second.Start < first.End && first.End < second.End
        select $"{first.Name} and {second.Name}");

    /// <summary>
    /// A mutated expression is wrapped in parentheses. Around a partial expression, they would change the behavior even while the mutant is
    /// disabled. The simulation would then fail, and other mutants would falsely appear killed.
    /// </summary>
    [Fact]
    public void Brackets_around_a_place_change_nothing() => SourceText.AssertNone(
        from bug in MutationSource.Catalogues(Folder).SelectMany(MutationSource.ReadAll)
        where !bug.IsStatement
        group bug by Repository.PathOf(bug.SourcePath) into changed
        where File.Exists(changed.Key)
        let text = File.ReadAllText(changed.Key)
        let root = CSharpSyntaxTree.ParseText(text).GetRoot()
        from bug in changed
        from place in bug.FindIn(text)
        where !IsWhole(root, TextSpan.FromBounds(place.Start, place.End))
        select $"{bug.Name}: '{bug.Original}' is not a complete expression");

    [Fact]
    public void No_two_planted_bugs_share_a_name() => SourceText.AssertNone(
        from catalogue in MutationSource.Catalogues(Folder)
        from bug in MutationSource.ReadAll(catalogue)
        group Path.GetFileName(catalogue) by bug.Name into named
        where named.Count() > 1
        select $"{named.Key}: {string.Join(", ", named)}");

    /// <summary>Whether the span is one expression, or adjacent operands in a chain of <c>&amp;&amp;</c> or <c>||</c>.</summary>
    private static bool IsWhole(SyntaxNode root, TextSpan place)
    {
        var node = root.FindNode(place, getInnermostNodeForTie: true);
        if (node.Span == place)
            return true;
        var kind = node.Kind();
        if (kind is not (SyntaxKind.LogicalAndExpression or SyntaxKind.LogicalOrExpression) || node.Span.End != place.End)
            return false;
        for (; node is BinaryExpressionSyntax row && row.IsKind(kind); node = row.Left)
        {
            if (row.Right.SpanStart == place.Start)
                return true;
        }

        return false;
    }
}
