using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Checks the key and value types where a collection, table, work queue or group is opened: the rules MOSAIK011 and MOSAIK012.</summary>
internal sealed class StoredTypeCheck(OperationAnalysisContext context, SourceIndex source, bool isJson, bool checksDefaults = false)
{
    private const int MaxTypes = 256;

    private readonly HashSet<ITypeSymbol> _visited = new(SymbolEqualityComparer.Default);

    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var call = (IInvocationOperation)context.Operation;
        var method = call.TargetMethod;
        if (!method.IsGenericMethod || !MosaikApi.Contains(method) || method.ContainingType.Name
            is not ("NetworkCollections" or "NetworkJobs" or "NetworkGroups" or "DatabaseSchema" or "CollectionDefinition" or "MosaikBuilder"))
            return;
        var kind = method.Name.StartsWith("Add", StringComparison.Ordinal) ? method.Name.Substring("Add".Length) : method.Name;
        var types = method.TypeArguments;
        if (kind is "Table" or "Map" or "Set" or "PriorityQueue")
            new StoredTypeCheck(context, source, isJson: false).CheckKey(types[kind is "PriorityQueue" ? 1 : 0]);
        // A table compares the instants of its keys.
        if (kind is "Map" or "Set" or "PriorityQueue" or "Cache" && types[kind is "PriorityQueue" ? 1 : 0] is var key
            && new StoredTypeCheck(context, source, isJson: false).ContainsDateTime(key))
            context.Report(Rules.DateTimeKey, call, key.Quote());
        var value = kind switch
        {
            "Join" or "Group" => FindTypedState(call),
            // The rules of an application's own format are unknown.
            _ when call.Descendants().Any(static each => each.GetMember()?.Name is "Format") => null,
            "Table" or "Map" or "Vec" or "Register" or "Cell" or "Once" or "PriorityQueue" or "WorkQueue" => types[types.Length - 1],
            _ => null,
        };
        // A job lives too briefly for a default to matter, and MOSAIK001 covers the objects that Apply creates.
        var isRow = kind is not ("Join" or "Group" or "WorkQueue");
        if (value is not null)
            new StoredTypeCheck(context, source, isJson: kind is "Table" || !isRow, checksDefaults: isRow).CheckValue(value, value);
    }

    private static ITypeSymbol? FindTypedState(IInvocationOperation call) => (
        from machine in call.Descendants().OfType<IObjectCreationOperation>()
        from contract in machine.Type?.AllInterfaces ?? []
        where contract is { Name: "ISnapshotable", Arity: 1 } && MosaikApi.Contains(contract)
        select contract.TypeArguments[0]).FirstOrDefault();

    private void CheckKey(ITypeSymbol type)
    {
        if (!TryEnter(type))
            return;
        if (type.SpecialType is SpecialType.System_Decimal or SpecialType.System_Double or SpecialType.System_Single)
            Report(type, "is not a suitable key, because equal numbers can have different bytes, which makes writes slow or impossible. Use an integer, such as a number of cents.");
        foreach (var part in GetParts(type))
            CheckKey(part);
    }

    private bool ContainsDateTime(ITypeSymbol type) => TryEnter(type) && (type.SpecialType is SpecialType.System_DateTime || GetParts(type).Any(ContainsDateTime));

    private static IEnumerable<ITypeSymbol> GetParts(ITypeSymbol type) => GetElementTypes(type).Concat(GetStoredMembers(type).Select(GetMemberType));

    private void CheckValue(ITypeSymbol type, ISymbol holder)
    {
        if (!TryEnter(type))
            return;
        if (type.TypeKind == TypeKind.Delegate || (isJson && type.GetFullName()
            is "System.Collections.Generic.Stack" or "System.Collections.Generic.PriorityQueue" or "System.Numerics.BigInteger" or "System.Random"))
            Report(holder, $"cannot be stored, because the format does not restore a {type.Name}. Store plain data, such as a list or a string.");
        foreach (var element in GetElementTypes(type))
            CheckValue(element, holder);
        if (!type.IsInSource() || type.TypeKind is not (TypeKind.Class or TypeKind.Struct or TypeKind.Interface))
            return;
        if (type.IsAbstract && !type.HasAttribute("JsonDerivedTypeAttribute", "DerivedTypeShapeAttribute"))
            Report(type, "is abstract and declares no subclasses, so no value can be read. Add [JsonDerivedType] for JSON, or [DerivedTypeShape] for postcard.");
        foreach (var member in GetStoredMembers(type))
        {
            if (checksDefaults && HasVaryingDefault(member))
                Report(member, "has a varying default, so a stored value that lacks this member gets another value on each read. Remove the initializer, and assign the member where the value is created.");
            CheckValue(GetMemberType(member), member);
        }
        foreach (var field in type.GetMembers().OfType<IFieldSymbol>().Where(IsHiddenState))
            Report(field, "is not stored, because no public property shows it. Add such a property, or mark the field with [JsonInclude] or [JsonIgnore].");
    }

    private bool TryEnter(ITypeSymbol type) =>
        _visited.Count < MaxTypes && _visited.Add(type) && !(type.IsInSource() && (HasConverter(type) || type.AllInterfaces.Any(static each => each.Name == "IDatum")));

    private static bool HasConverter(ISymbol symbol) => symbol.HasAttribute("JsonConverterAttribute", "PostcardConverterAttribute", "TypeShapeAttribute");

    private static ITypeSymbol GetMemberType(ISymbol member) => member is IPropertySymbol property ? property.Type : ((IFieldSymbol)member).Type;

    private static ImmutableArray<ITypeSymbol> GetElementTypes(ITypeSymbol type) => type switch
    {
        IArrayTypeSymbol array => [array.ElementType],
        INamedTypeSymbol { IsGenericType: true, TypeKind: not TypeKind.Delegate } generic when generic.IsUnder("System") => generic.TypeArguments,
        _ => [],
    };

    private static IEnumerable<ISymbol> GetStoredMembers(ITypeSymbol? type)
    {
        for (; type is not null && type.IsInSource(); type = type.BaseType)
        {
            foreach (var member in type.GetMembers())
            {
                var hasData = member is IFieldSymbol || (member is IPropertySymbol { IsIndexer: false } property && (property.SetMethod is not null || property.HasBackingField()));
                if (hasData && member is { IsStatic: false, DeclaredAccessibility: Accessibility.Public, Name: not ("DomainEvents" or "UncommittedEvents") }
                    && !HasConverter(member) && !member.HasAttribute("JsonIgnoreAttribute", "PropertyShapeAttribute"))
                    yield return member;
            }
        }
    }

    private bool HasVaryingDefault(ISymbol member) => member is not (IPropertySymbol { IsRequired: true } or IFieldSymbol { IsRequired: true })
        && source.GetInitializer(member) is { } value && !member.HasAttribute("JsonRequiredAttribute")
        && CallWalker.Find(new Frame(member, value), source, Nondeterminism.Varies, context.CancellationToken) is not null;

    // A field that a method accumulates is state, unlike a cached result.
    private bool IsHiddenState(IFieldSymbol field)
    {
        if (field is not { DeclaredAccessibility: Accessibility.Private, IsStatic: false, IsImplicitlyDeclared: false } || field.GetAttributes().Length > 0)
            return false;
        var methods = field.ContainingType.GetMembers().OfType<IMethodSymbol>().ToList();
        return !methods.Exists(method => method.MethodKind == MethodKind.PropertyGet && Contains(method, each => each.GetMember().IsSameAs(field)))
            && methods.Exists(method => method is { MethodKind: MethodKind.Ordinary, ReturnsVoid: true, DeclaredAccessibility: not Accessibility.Private }
                && Contains(method, each => Mutation.Of(each) is { Kind: MutationKind.Accumulation or MutationKind.Appending } change && change.Target.GetMember().IsSameAs(field)))
            && !methods.Exists(method => Contains(method, each => Mutation.Of(each) is { Kind: MutationKind.Clearing } change && change.Target.GetMember().IsSameAs(field)));
    }

    private bool Contains(IMethodSymbol method, Func<IOperation, bool> matches) =>
        source.GetBody(method) is { } body && CallWalker.Find(new Frame(method, body), source, matches, context.CancellationToken) is not null;

    private void Report(ISymbol subject, string problem)
    {
        // The options of a node can install converters and contracts for any type.
        var customizesFormat = source.Types.Any(static type => type.IsOrInherits("Mosaik.Primitives.DatumFormat") || type.IsOrInherits("System.Text.Json.Serialization.JsonConverterFactory"))
            || source.Types.SelectMany(GetConvertedTypes).Any(_visited.Contains)
            || source.FindNames("DefaultJsonTypeInfoResolver").Any();
        if (!customizesFormat)
            context.Report(Rules.UnpreservedType, context.Operation, subject.Quote(), problem);
    }

    private static IEnumerable<ITypeSymbol> GetConvertedTypes(INamedTypeSymbol type) =>
        type.AllInterfaces.Concat(type.BaseType is { } parent ? [parent] : [])
            .Where(static contract => contract.Name is "JsonConverter" or "PostcardConverter" or "IDatumCodec").SelectMany(static contract => contract.TypeArguments);
}
