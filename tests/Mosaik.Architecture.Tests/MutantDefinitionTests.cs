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
public sealed class MutantDefinitionTests
{
    private static readonly string Folder = Repository.PathOf("tests", "Mosaik.Simulation", "Mutants");

    public static TheoryData<string> Catalogues => [.. MutationSource.Catalogues(Folder).Select(Path.GetFileName).OfType<string>()];

    [Theory, MemberData(nameof(Catalogues))]
    public void Every_mutant_matches_its_source_exactly_once(string catalogue) => SourceText.AssertNone(
        from mutant in MutationSource.ReadAll(Path.Combine(Folder, catalogue))
        group mutant by mutant.SourcePath into byFile
        let path = Repository.PathOf(byFile.Key)
        let text = File.Exists(path) ? File.ReadAllText(path) : null
        from mutant in byFile
        let matches = text is null ? 0 : mutant.FindIn(text).Count
        where matches != 1
        select $"{mutant.Name} ({catalogue}): {(text is null ? "there is no file" : $"its original code occurs {matches} times instead of once in")} {byFile.Key}");

    /// <summary>One build contains all mutants, each behind a switch, so their spans may nest but must not partially overlap.</summary>
    [Fact]
    public void Mutants_do_not_partially_overlap() => SourceText.AssertNone(
        from mutant in MutationSource.Catalogues(Folder).SelectMany(MutationSource.ReadAll)
        group mutant by Repository.PathOf(mutant.SourcePath) into byFile
        where File.Exists(byFile.Key)
        let text = File.ReadAllText(byFile.Key)
        let matches = byFile.SelectMany(mutant => mutant.FindIn(text).Select(span => (mutant.Name, span.Start, span.End))).ToList()
        from first in matches
        from second in matches
        where first.Start < second.Start && second.Start < first.End && first.End < second.End
        select $"{first.Name} and {second.Name}");

    /// <summary>
    /// A mutated expression is wrapped in parentheses. Around a partial expression, they would change the behavior even while the mutant is
    /// disabled. The simulation would then fail, and other mutants would falsely appear killed.
    /// </summary>
    [Fact]
    public void Expression_mutants_cover_complete_expressions() => SourceText.AssertNone(
        from mutant in MutationSource.Catalogues(Folder).SelectMany(MutationSource.ReadAll)
        where !mutant.IsStatement
        group mutant by Repository.PathOf(mutant.SourcePath) into byFile
        where File.Exists(byFile.Key)
        let text = File.ReadAllText(byFile.Key)
        let root = CSharpSyntaxTree.ParseText(text).GetRoot()
        from mutant in byFile
        from span in mutant.FindIn(text)
        where !IsCompleteExpression(root, TextSpan.FromBounds(span.Start, span.End))
        select $"{mutant.Name}: '{mutant.Original}' is not a complete expression");

    [Fact]
    public void Mutant_names_are_unique() => SourceText.AssertNone(
        from catalogue in MutationSource.Catalogues(Folder)
        from mutant in MutationSource.ReadAll(catalogue)
        group Path.GetFileName(catalogue) by mutant.Name into named
        where named.Count() > 1
        select $"{named.Key}: {string.Join(", ", named)}");

    /// <summary>Whether the span is one expression, or adjacent operands in a chain of <c>&amp;&amp;</c> or <c>||</c>.</summary>
    private static bool IsCompleteExpression(SyntaxNode root, TextSpan span)
    {
        var node = root.FindNode(span, getInnermostNodeForTie: true);
        if (node.Span == span)
            return true;
        var kind = node.Kind();
        if (kind is not (SyntaxKind.LogicalAndExpression or SyntaxKind.LogicalOrExpression) || node.Span.End != span.End)
            return false;
        for (; node is BinaryExpressionSyntax chain && chain.IsKind(kind); node = chain.Left)
        {
            if (chain.Right.SpanStart == span.Start)
                return true;
        }

        return false;
    }
}
