using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>One function on the path of calls from the code that a rule checks to an operation.</summary>
internal sealed class Frame(ISymbol function, IOperation body, Frame? caller = null, IOperation? call = null)
{
    public ISymbol Function => function;

    public IOperation Body => body;

    /// <summary>The calling frame, or null for the code that the rule checks.</summary>
    public Frame? Caller => caller;

    /// <summary>The operation in <see cref="Caller"/> that leads here.</summary>
    public IOperation? Call => call;

    public int Depth { get; } = caller is null ? 0 : caller.Depth + 1;

    /// <summary>Returns where a finding is shown: in the checked code, because the helper may be correct for its other callers.</summary>
    public IOperation Locate(IOperation operation) => caller is null || call is null ? operation : caller.Locate(call);

    /// <summary>Adds the helper's name to the subject of a message.</summary>
    public string Qualify(string subject) => caller is null ? subject : $"{subject} in {function.Quote()}";

    /// <summary>
    /// Returns the variable outside the checked code through which an expression is reached. The result is null for an object that the
    /// checked code owns, such as a local or its argument, and if the origin is unknown.
    /// </summary>
    public ISymbol? FindOuterVariable(IOperation? expression) => expression.Unwrap() switch
    {
        ILocalReferenceOperation local => FindDeclaring(local.Local) is null ? local.Local : null,
        IParameterReferenceOperation parameter => FindOuterArgument(parameter.Parameter),
        IMemberReferenceOperation { Instance: null } reference => reference.Member,
        IMemberReferenceOperation { Instance: IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance } } reference =>
            FindOuterMember(reference.Member),
        IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance, Type: { } type } => FindOuterMember(type),
        (IMemberReferenceOperation or IArrayElementReferenceOperation) and var part => FindOuterVariable(part.GetReceiver()),
        _ => null,
    };

    /// <summary>Returns the frame on this path that declares a local or a parameter.</summary>
    public Frame? FindDeclaring(ISymbol variable) =>
        variable.ContainingSymbol.IsSameAs(function) || IsInBody(variable) ? this : caller?.FindDeclaring(variable);

    private bool IsInBody(ISymbol variable) => variable.Locations is { Length: > 0 } locations
        && locations[0].SourceTree == body.Syntax.SyntaxTree && body.Syntax.Span.Contains(locations[0].SourceSpan);

    private ISymbol? FindOuterArgument(IParameterSymbol parameter)
    {
        if (FindDeclaring(parameter) is not { } frame)
            return parameter.ContainingSymbol is IMethodSymbol { MethodKind: MethodKind.Constructor } ? FindOuterMember(parameter) : parameter;
        if (frame.Call is not IInvocationOperation invocation || !parameter.ContainingSymbol.IsSameAs(frame.Function)
            || parameter is { RefKind: RefKind.None, Type.IsValueType: true })
            return null;
        return frame.Caller?.FindOuterVariable(invocation.Arguments.FirstOrDefault(argument => argument.Parameter?.Ordinal == parameter.Ordinal)?.Value);
    }

    private ISymbol? FindOuterMember(ISymbol member)
    {
        if (caller is null)
            return member;
        var receiver = call.GetReceiver();
        return function is IMethodSymbol { MethodKind: MethodKind.LocalFunction } || receiver is IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance }
            ? caller.FindOuterMember(member)
            : caller.FindOuterVariable(receiver);
    }
}
