using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.CodeFixes;
using Mosaik.Analyzers.Fixes;

namespace Mosaik.Analyzers.Tests;

/// <summary>A fix produces code that compiles and has no finding.</summary>
[Slow]
public sealed class CodeFixTests
{
    private const string Retry = "while (true) { try { await map.AddAsync(1, 1); break; } catch (MosaikException e) ";

    [Theory]
    [InlineData("map.SetAsync(1, 2);", "await map.SetAsync(1, 2);")]
    [InlineData("_ = table.SetAsync(1, 2);", "await table.SetAsync(1, 2);")]
    [InlineData("var handle = 1; await gate.AcquireAsync();", "var handle = 1; await using var handle2 = await gate.AcquireAsync();")]
    [InlineData("var held = gate.Acquire();", "using var held = gate.Acquire();")]
    [InlineData(Retry + "when (e.IsTransient) { } }", Retry + "when (e.IsTransient && e.IsSafeToRepeat) { } }")]
    [InlineData(Retry + "{ if (!e.IsTransient) throw; } }", Retry + "{ if (!(e.IsTransient && e.IsSafeToRepeat)) throw; } }")]
    public async Task A_fix_removes_the_finding(string before, string after)
    {
        var document = CaseProject.Create(Wrap(before));
        var operations = await Assert.Single(await GetFixesAsync(document)).GetOperationsAsync(CancellationToken.None);

        var changed = Assert.IsType<ApplyChangesOperation>(Assert.Single(operations)).ChangedSolution.GetDocument(document.Id);

        Assert.NotNull(changed);
        Assert.Equal(Wrap(after), (await changed.GetTextAsync()).ToString());
        Assert.Empty(await CaseProject.AnalyzeAsync(changed));
    }

    [Theory]
    [InlineData("Action write = () => { map.SetAsync(1, 2); };")]
    [InlineData("lock (map) { map.SetAsync(1, 2); }")]
    [InlineData("await using var held = await gate.TryAcquireAsync();")]
    public async Task No_fix_is_offered_where_it_would_be_wrong(string code) => Assert.Empty(await GetFixesAsync(CaseProject.Create(Wrap(code))));

    private static string Wrap(string code) =>
        $$"""class C { async Task M(Map<int, int> map, Table<int, int> table, IDistributedLock gate) { {{code}} } }""";

    private static async Task<List<CodeAction>> GetFixesAsync(Document document)
    {
        List<CodeAction> fixes = [];
        var finding = Assert.Single(await CaseProject.AnalyzeAsync(document));
        await new MosaikCodeFixProvider().RegisterCodeFixesAsync(new CodeFixContext(document, finding, (fix, _) => fixes.Add(fix), CancellationToken.None));
        return fixes;
    }
}
