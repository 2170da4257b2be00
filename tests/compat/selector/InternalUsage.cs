using Mono.Cecil;

namespace Mosaik.Compat;

/// <summary>Finds the internal types and members of the library that a test uses.</summary>
/// <param name="module">The test assembly.</param>
/// <param name="libraries">The names of the library's assemblies.</param>
internal sealed class InternalUsage(ModuleDefinition module, HashSet<string> libraries)
{
    private readonly Dictionary<MemberReference, MemberReference[]> _uses = [];

    /// <summary>Searches the test, and the code of its own class that it calls.</summary>
    public IEnumerable<MemberReference> FindInOwnClass(MethodDefinition test) =>
        Find([test], member => member is not IMemberDefinition || member.Module != module || GetOutermostType(member) == GetOutermostType(test));

    /// <summary>Searches all code of the test assembly that runs with the test.</summary>
    public IEnumerable<MemberReference> FindWithFixtures(MethodDefinition test) =>
        Find([test, .. test.DeclaringType.Methods.Where(static method => method.IsConstructor)], static _ => true);

    private static MemberReference GetOutermostType(MemberReference member) => member.DeclaringType is { } outer ? GetOutermostType(outer) : member;

    private IEnumerable<MemberReference> Find(HashSet<MemberReference> seen, Func<MemberReference, bool> isSearched)
    {
        for (var pending = new Stack<MemberReference>(seen); pending.TryPop(out var member);)
        {
            if (IsInternal(member))
                yield return member;
            if (!_uses.TryGetValue(member, out var uses))
                _uses[member] = uses = [.. GetUses(member).OfType<MemberReference>()];
            foreach (var used in uses.Where(isSearched).Where(seen.Add))
                pending.Push(used);
        }
    }

    private bool IsInternal(MemberReference member) => member is IMemberDefinition && member.Module != module && member switch
    {
        TypeDefinition type => !(type.IsPublic || type.IsNestedPublic || type.IsNestedFamily),
        MethodDefinition method => method.IsAssembly || method.IsFamilyAndAssembly || IsInternal(method.DeclaringType),
        FieldDefinition field => field.IsAssembly || field.IsFamilyAndAssembly || IsInternal(field.DeclaringType),
        _ => false,
    };

    private IEnumerable<MemberReference?> GetUses(MemberReference member) => member switch
    {
        GenericParameter => [],
        GenericInstanceType type => [type.ElementType, .. type.GenericArguments],
        TypeSpecification type => [type.ElementType],
        GenericInstanceMethod method => [method.ElementMethod, .. method.GenericArguments],
        IMemberDefinition when member.Module != module => [member.DeclaringType],
        TypeDefinition type => GetUsesOfType(type),
        FieldDefinition field => [field.DeclaringType, field.FieldType],
        MethodDefinition method => GetUsesOfMethod(method),
        _ => [member.DeclaringType, IsDeclaredHereOrInLibrary(member) ? (MemberReference?)member.Resolve() : null],
    };

    // Other assemblies can call any virtual method. That also covers the state machines of asynchronous methods and iterators.
    private static IEnumerable<MemberReference?> GetUsesOfType(TypeDefinition type) =>
    [
        type.BaseType, .. type.Interfaces.Select(static implemented => implemented.InterfaceType),
        .. type.Methods.Where(static method => method.IsVirtual || method is { IsConstructor: true, IsStatic: true }),
    ];

    private static IEnumerable<MemberReference?> GetUsesOfMethod(MethodDefinition method) =>
    [
        method.DeclaringType, method.ReturnType, .. method.Parameters.Select(static parameter => parameter.ParameterType),
        .. method.Body?.Variables.Select(static variable => variable.VariableType) ?? [],
        .. method.Body?.Instructions.Select(static instruction => instruction.Operand as MemberReference) ?? [],
    ];

    private bool IsDeclaredHereOrInLibrary(MemberReference member) =>
        (member as TypeReference ?? member.DeclaringType).Scope is var scope && (scope == module || libraries.Contains(scope.Name));
}
