using System.Collections.Concurrent;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Finds the code behind the symbols of one compilation. Each part is computed on first use.</summary>
internal sealed class SourceIndex(Compilation compilation)
{
    private readonly ConcurrentDictionary<SyntaxTree, SemanticModel> _models = new();
    private readonly Lazy<List<INamedTypeSymbol>> _types = new(() => ListTypes(compilation.Assembly.GlobalNamespace, []));

    public IReadOnlyList<INamedTypeSymbol> Types => _types.Value;

    /// <summary>Returns the body of a method, accessor or local function, or null if this compilation has none.</summary>
    public IOperation? GetBody(IMethodSymbol method)
    {
        method = method.OriginalDefinition;
        var body = Bind(GetDeclaration(method.PartialImplementationPart ?? method));
        return body is ILocalFunctionOperation function ? function.Body : body;
    }

    /// <summary>Returns the value after the equals sign in the declaration of a field, property or local.</summary>
    public IOperation? GetInitializer(ISymbol variable) => GetDeclaration(variable.OriginalDefinition) switch
    {
        VariableDeclaratorSyntax { Initializer: { } initializer } => (Bind(initializer) as ISymbolInitializerOperation)?.Value,
        PropertyDeclarationSyntax { Initializer: { } initializer } => (Bind(initializer) as ISymbolInitializerOperation)?.Value,
        _ => null,
    };

    /// <summary>
    /// Returns the methods that a call can reach: all overrides of an abstract method, and an interface's implementation if there is only one.
    /// Among several implementations of a service, the source does not show which is used.
    /// </summary>
    public List<IMethodSymbol> GetTargets(IMethodSymbol method)
    {
        if (!method.IsAbstract)
            return [method];
        var isInterface = method.ContainingType.TypeKind == TypeKind.Interface;
        List<IMethodSymbol> targets = [];
        foreach (var type in Types)
        {
            if (isInterface && type.AllInterfaces.Contains(method.ContainingType, SymbolEqualityComparer.Default)
                && type.FindImplementationForInterfaceMember(method) is IMethodSymbol implementation)
                targets.Add(implementation);
            if (!isInterface)
                targets.AddRange(type.GetMembers(method.Name).OfType<IMethodSymbol>().Where(each => method.OriginalDefinition.IsSameAs(each.OverriddenMethod?.OriginalDefinition)));
        }
        return isInterface && targets.Count > 1 ? [] : targets;
    }

    /// <summary>Returns the calls of a method. This reads all files, so a rule uses it only to confirm a finding.</summary>
    public IEnumerable<IInvocationOperation> FindCalls(IMethodSymbol method) =>
        from name in FindNames(method.Name)
        let call = Bind(name.FirstAncestorOrSelf<InvocationExpressionSyntax>()) as IInvocationOperation
        where method.IsSameAs(call?.TargetMethod.OriginalDefinition)
        select call;

    /// <summary>Returns the uses of an identifier. This reads all files, so a rule uses it only to confirm a finding.</summary>
    public IEnumerable<SimpleNameSyntax> FindNames(string identifier) =>
        compilation.SyntaxTrees.SelectMany(static tree => tree.GetRoot().DescendantNodes()).OfType<SimpleNameSyntax>().Where(name => name.Identifier.ValueText == identifier);

    // In an editor, the symbols of a referenced project have syntax too, but it belongs to another compilation.
    private SyntaxNode? GetDeclaration(ISymbol symbol) =>
        symbol.DeclaringSyntaxReferences is { Length: > 0 } references && compilation.ContainsSyntaxTree(references[0].SyntaxTree) ? references[0].GetSyntax() : null;

    private IOperation? Bind(SyntaxNode? node) => node is null ? null : _models.GetOrAdd(node.SyntaxTree, CreateModel).GetOperation(node);

    private SemanticModel CreateModel(SyntaxTree tree) => compilation.GetSemanticModel(tree);

    private static List<INamedTypeSymbol> ListTypes(INamespaceOrTypeSymbol container, List<INamedTypeSymbol> types)
    {
        if (container is INamedTypeSymbol type)
            types.Add(type);
        foreach (var member in container.GetMembers().OfType<INamespaceOrTypeSymbol>())
            ListTypes(member, types);
        return types;
    }
}
