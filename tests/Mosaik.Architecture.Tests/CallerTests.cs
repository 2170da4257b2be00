using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that <c>.ci/run --all</c> runs every script, every simulated world and every test that <c>dotnet test</c> leaves out.</summary>
public sealed partial class CallerTests
{
    /// <summary>The scripts that check nothing.</summary>
    private static readonly string[] Generators = ["eng/docs/screenshots", "eng/freeze"];

    private static readonly string[] Scripts =
    [
        .. SourceText.Files.Where(static file => file.Split('/') is ["eng" or ".ci", ..] or ["tests", "compat", ..])
            .Where(static file => Path.GetExtension(file) is "" or ".sh"),
    ];

    [Fact]
    public void Every_script_has_a_caller() => SourceText.AssertNone(Scripts.Except(FindCalledScripts()).Except(Generators));

    [Fact]
    public void Every_class_with_explicit_tests_is_named_by_a_script()
    {
        var code = string.Join('\n', FindCalledScripts().Select(ReadCode));
        SourceText.AssertNone(
            from file in SourceText.Files
            where file.StartsWith("tests/Mosaik.", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            where ExplicitTest().IsMatch(File.ReadAllText(Repository.PathOf(file)))
            where !code.Contains(Path.GetFileName(file).Split('.')[0], StringComparison.Ordinal)
            select file);
    }

    /// <summary>A world is a static member that holds an <c>IWorld</c>, or a class that implements it and that no such member creates.</summary>
    [Fact]
    public void Every_world_gets_seeds()
    {
        var nodes = SourceText.Files
            .Where(static file => file.StartsWith("tests/Mosaik.Simulation/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal))
            .Select(static file => File.ReadAllText(Repository.PathOf(file))).Where(static text => text.Contains("IWorld", StringComparison.Ordinal))
            .SelectMany(static text => CSharpSyntaxTree.ParseText(text).GetRoot().DescendantNodes()).ToList();
        var listed = $"{nodes.OfType<PropertyDeclarationSyntax>().Single(static property => GetName(property, property.Identifier.Text) == "Worlds.All").Initializer}";
        var kinds = nodes.OfType<ClassDeclarationSyntax>().Where(static type => type.BaseList?.Types.Any(static parent => $"{parent}" == "IWorld") ?? false)
            .Select(static type => GetName(type, type.Identifier.Text)).ToList();
        var members = nodes.OfType<PropertyDeclarationSyntax>()
            .Where(property => property.Modifiers.Any(static modifier => modifier.Text == "static") && kinds.Append("IWorld").Contains($"{property.Type}")).ToList();
        Assert.NotEmpty(kinds);
        Assert.NotEmpty(members);
        SourceText.AssertNone(
            kinds.Where(kind => !members.Exists(member => ContainsWord($"{member}", kind)))
                .Concat(members.Select(static member => GetName(member, member.Identifier.Text)))
                .Where(name => !ContainsWord(listed, name)));
    }

    private static string GetName(MemberDeclarationSyntax member, string name) =>
        member.Parent is TypeDeclarationSyntax parent ? $"{parent.Identifier.Text}.{name}" : name;

    private static bool ContainsWord(string text, string word) =>
        Regex.IsMatch(text, $@"(?<![\w-]){Regex.Escape(word)}(?![\w/-])", RegexOptions.None, BusyMachine.Timeout);

    private static string ReadCode(string script) => string.Join('\n', SourceText.Lines(script).Select(static line => Comment().Replace(line.Line, "")));

    private static List<string> FindCalledScripts()
    {
        List<string> called = [".ci/run"];
        for (var i = 0; i < called.Count; i++)
        {
            // This script names others only to replace them with stubs.
            var code = called[i] == "eng/test-scripts" ? "eng/check" : ReadCode(called[i]);
            called.AddRange([.. Scripts.Except(called).Where(script => ContainsWord(code, script))]);
        }

        return called;
    }

    [GeneratedRegex(@"(^|\s)#.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"\bExplicit\s=\strue|\bSkipUnless\s=\s")]
    private static partial Regex ExplicitTest();
}
