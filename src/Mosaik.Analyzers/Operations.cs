using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Questions about expressions that several rules ask.</summary>
internal static class Operations
{
    /// <summary>Returns the method, constructor, property or field that the operation uses.</summary>
    public static ISymbol? GetMember(this IOperation operation) => operation switch
    {
        IInvocationOperation call => call.TargetMethod,
        IObjectCreationOperation creation => creation.Constructor,
        IMemberReferenceOperation reference => reference.Member,
        _ => null,
    };

    /// <summary>Returns the local, parameter, field or property that the expression names.</summary>
    public static ISymbol? GetVariable(this IOperation? operation) => operation.Unwrap() switch
    {
        ILocalReferenceOperation local => local.Local,
        IParameterReferenceOperation parameter => parameter.Parameter,
        IMemberReferenceOperation reference => reference.Member,
        _ => null,
    };

    /// <summary>Returns the expression before the dot, also for an extension method.</summary>
    public static IOperation? GetReceiver(this IOperation? operation) => Unwrap(operation switch
    {
        IInvocationOperation { TargetMethod.IsExtensionMethod: true, Instance: null, Arguments.Length: > 0 } call => call.Arguments[0].Value,
        IInvocationOperation call => call.Instance,
        IMemberReferenceOperation reference => reference.Instance,
        IArrayElementReferenceOperation element => element.ArrayReference,
        _ => null,
    });

    /// <summary>Removes conversions, and replaces the placeholder after <c>?.</c> with the expression before it.</summary>
    public static IOperation? Unwrap(this IOperation? operation)
    {
        while (operation is IConversionOperation conversion)
            operation = conversion.Operand;
        if (operation is not IConditionalAccessInstanceOperation)
            return operation;
        for (var child = operation; child.Parent is { } parent; child = parent)
        {
            if (parent is IConditionalAccessOperation access && access.WhenNotNull == child)
                return access.Operation.Unwrap();
        }
        return null;
    }

    /// <summary>Returns the operation that consumes a value, ignoring conversions and <c>?.</c>.</summary>
    public static IOperation? GetConsumer(this IOperation value) =>
        value.Parent is IConversionOperation || (value.Parent is IConditionalAccessOperation access && access.WhenNotNull == value)
            ? value.Parent.GetConsumer()
            : value.Parent;

    /// <summary>Returns the local that is declared with this value or assigned it.</summary>
    public static ILocalSymbol? GetReceivingLocal(this IOperation value) => value.GetConsumer() switch
    {
        IVariableInitializerOperation { Parent: IVariableDeclaratorOperation declarator } => declarator.Symbol,
        ISimpleAssignmentOperation { Target: ILocalReferenceOperation target, Parent: IExpressionStatementOperation } when target != value => target.Local,
        _ => null,
    };

    /// <summary>Returns the local that a pattern declares.</summary>
    public static ILocalSymbol? GetDeclaredLocal(this IOperation pattern) =>
        ((pattern as IDeclarationPatternOperation)?.DeclaredSymbol ?? (pattern as IRecursivePatternOperation)?.DeclaredSymbol) as ILocalSymbol;

    /// <summary>Returns the operations that contain this one, from the innermost.</summary>
    public static IEnumerable<IOperation> GetAncestors(this IOperation operation)
    {
        for (var parent = operation.Parent; parent is not null; parent = parent.Parent)
            yield return parent;
    }

    /// <summary>Returns the reads of a local anywhere in the member that contains <paramref name="operation"/>.</summary>
    public static List<IOperation> FindReads(this IOperation operation, ILocalSymbol local)
    {
        List<IOperation> reads = [];
        foreach (var each in operation.GetRoot().Descendants())
        {
            if (each is ILocalReferenceOperation read && read.Local.IsSameAs(local) && !read.IsAssigned())
                reads.Add(read);
        }
        return reads;
    }

    /// <summary>Returns the body of the member that contains the operation.</summary>
    public static IOperation GetRoot(this IOperation operation)
    {
        while (operation.Parent is { } parent)
            operation = parent;
        return operation;
    }

    public static bool IsAssigned(this IOperation operation) => operation.Parent is ISimpleAssignmentOperation assignment && assignment.Target == operation;

    public static bool Mentions(this IOperation operation, ISymbol? variable) =>
        operation.DescendantsAndSelf().Any(each => each.GetVariable().IsSameAs(variable));

    /// <summary>Returns the innermost lambda or local function around the operation, or null if it belongs to the member itself.</summary>
    public static IOperation? GetEnclosingFunction(this IOperation operation)
    {
        var parent = operation.Parent;
        while (parent is not (null or IAnonymousFunctionOperation or ILocalFunctionOperation))
            parent = parent.Parent;
        return parent;
    }

    /// <summary>Returns the argument that the caller has written for a parameter, or null if the default applies.</summary>
    public static IOperation? GetArgument(this IInvocationOperation call, string parameter)
    {
        foreach (var argument in call.Arguments)
        {
            if (argument.Parameter?.Name == parameter && argument.ArgumentKind != ArgumentKind.DefaultValue)
                return argument.Value.Unwrap() is IDefaultValueOperation or { ConstantValue: { HasValue: true, Value: null } } ? null : argument.Value;
        }
        return null;
    }

    public static void Report(this OperationAnalysisContext context, DiagnosticDescriptor rule, IOperation operation, params object[] arguments) =>
        context.ReportDiagnostic(Diagnostic.Create(rule, operation.Syntax.GetLocation(), arguments));
}
