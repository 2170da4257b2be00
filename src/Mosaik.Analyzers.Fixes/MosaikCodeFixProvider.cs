using System.Collections.Immutable;
using System.Composition;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.CodeFixes;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using static Microsoft.CodeAnalysis.CSharp.SyntaxFactory;

namespace Mosaik.Analyzers.Fixes;

/// <summary>Offers the fixes that need no decision by the programmer.</summary>
[ExportCodeFixProvider(LanguageNames.CSharp), Shared]
public sealed class MosaikCodeFixProvider : CodeFixProvider
{
    /// <inheritdoc/>
    public override ImmutableArray<string> FixableDiagnosticIds { get; } = [Rules.UnawaitedWrite.Id, Rules.DroppedLock.Id, Rules.UnsafeRetry.Id, Rules.RetriedInsert.Id];

    /// <inheritdoc/>
    public override FixAllProvider GetFixAllProvider() => WellKnownFixAllProviders.BatchFixer;

    /// <inheritdoc/>
    public override async Task RegisterCodeFixesAsync(CodeFixContext context)
    {
        if (await context.Document.GetSemanticModelAsync(context.CancellationToken).ConfigureAwait(false) is not { } model)
            return;
        var root = await model.SyntaxTree.GetRootAsync(context.CancellationToken).ConfigureAwait(false);
        if (root.FindNode(context.Span, getInnermostNodeForTie: true) is not ExpressionSyntax expression)
            return;
        foreach (var diagnostic in context.Diagnostics)
        {
            var fix = diagnostic.Id == Rules.UnawaitedWrite.Id ? AddAwait(expression)
                : diagnostic.Id == Rules.DroppedLock.Id ? AddUsing(expression, model)
                : RequireSafeRepetition(expression);
            if (fix is var (title, old, replacement))
            {
                context.RegisterCodeFix(
                    CodeAction.Create(title, _ => Task.FromResult(context.Document.WithSyntaxRoot(root.ReplaceNode(old, replacement.WithTriviaFrom(old)))), title),
                    diagnostic);
            }
        }
    }

    private static (string Title, SyntaxNode Old, SyntaxNode Replacement)? AddAwait(ExpressionSyntax task)
    {
        var statement = task.Parent is AssignmentExpressionSyntax { Left: IdentifierNameSyntax { Identifier.Text: "_" } } discard ? discard : task;
        return statement.Parent is ExpressionStatementSyntax && CanAwait(task)
            ? ("Await the write", statement, ParseExpression($"await {task}"))
            : null;
    }

    private static (string Title, SyntaxNode Old, SyntaxNode Replacement)? AddUsing(ExpressionSyntax call, SemanticModel model)
    {
        var isAwaited = call.Parent is AwaitExpressionSyntax;
        var handle = call.Parent as AwaitExpressionSyntax ?? call;
        if (model.GetTypeInfo(handle).Type.IsTask())
            return null;
        var keywords = isAwaited ? "await using" : "using";
        var value = handle.Parent is AssignmentExpressionSyntax { Left: IdentifierNameSyntax { Identifier.Text: "_" } } discard ? discard : handle;
        return value.Parent switch
        {
            ExpressionStatementSyntax { Parent: BlockSyntax or GlobalStatementSyntax } statement =>
                ($"Keep the lock with '{keywords}'", statement, ParseStatement($"{keywords} var {FindUnusedName(statement)} = {handle};")),
            EqualsValueClauseSyntax { Parent.Parent.Parent: LocalDeclarationStatementSyntax { UsingKeyword.RawKind: 0, Parent: BlockSyntax or GlobalStatementSyntax } declaration } =>
                ($"Keep the lock with '{keywords}'", declaration, ParseStatement($"{keywords} {declaration}")),
            _ => null,
        };
    }

    private static (string Title, SyntaxNode Old, SyntaxNode Replacement)? RequireSafeRepetition(ExpressionSyntax test)
    {
        if (test is not MemberAccessExpressionSyntax { Expression: IdentifierNameSyntax error })
            return null;
        var both = ParseExpression($"{test} && {error}.IsSafeToRepeat");
        var needsParentheses = test.Parent is ExpressionSyntax && !test.Parent.IsKind(SyntaxKind.LogicalAndExpression);
        return ("Also require IsSafeToRepeat", test, needsParentheses ? ParenthesizedExpression(both) : both);
    }

    private static bool CanAwait(SyntaxNode node) => node.Parent switch
    {
        null or LockStatementSyntax => false,
        GlobalStatementSyntax => true,
        AnonymousFunctionExpressionSyntax function => function.Modifiers.Any(SyntaxKind.AsyncKeyword),
        LocalFunctionStatementSyntax function => function.Modifiers.Any(SyntaxKind.AsyncKeyword),
        MemberDeclarationSyntax member => member.Modifiers.Any(SyntaxKind.AsyncKeyword),
        var parent => CanAwait(parent),
    };

    private static string FindUnusedName(SyntaxNode statement)
    {
        var scope = statement.FirstAncestorOrSelf<BaseMethodDeclarationSyntax>() ?? statement.SyntaxTree.GetRoot();
        var name = "handle";
        for (var number = 2; scope.DescendantTokens().Any(token => token.ValueText == name); number++)
            name = FormattableString.Invariant($"handle{number}");
        return name;
    }
}
