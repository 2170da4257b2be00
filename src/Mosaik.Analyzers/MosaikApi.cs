using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Classifies the members of Mosaik's public API.</summary>
internal static class MosaikApi
{
    public static bool IsTransaction(ITypeSymbol? type) => type is { Name: "TableTransaction" or "DatabaseTransaction" } && type.IsUnder("Mosaik");

    /// <summary>Returns whether an operation calls a transaction's method of this name.</summary>
    public static bool IsTransactionCall(IOperation? operation, string name) =>
        operation is IInvocationOperation { TargetMethod: var method } && method.Name == name && IsTransaction(method.ContainingType);

    /// <summary>Returns whether a method acquires a distributed lock or semaphore.</summary>
    public static bool AcquiresLock(IMethodSymbol method) => method.ReturnType.GetAwaitedType() is { Name: "IDistributedSynchronizationHandle" } && method.IsUnder("Medallion");

    public static bool IsSqlTransaction(IMethodSymbol method) => method is { Name: "TransactAsync", ContainingType.Name: "MosaikOutboxExtensions" };

    /// <summary>Returns whether a member belongs to the library or its host integration.</summary>
    public static bool Contains(ISymbol member) => member.ContainingAssembly?.Name is "Mosaik" or "Mosaik.Hosting";

    /// <summary>Returns whether a method changes replicated data, or sends a message to another node.</summary>
    public static bool IsWrite(IMethodSymbol method) => IsSqlTransaction(method) || (Contains(method) && method.ContainingType.Name switch
    {
        "Cache" or "CacheExtensions" => method.Name is "Set" or "SetAsync" or "Remove" or "RemoveAsync" or "RemoveByPrefixAsync" or "ClearAsync",
        "Producer" or "Broadcast" => method.Name is "SendAsync" or "WriteAsync" or "TrySend" or "TryWrite",
        "Map" or "MapExtensions" or "Set" or "Vec" or "Register" or "Once" or "PriorityQueue" or "Table" or "Database" or "Group" or "WorkQueue" or "Job" or "Caller" =>
            method.ReturnType.IsTask() && method.Name is not ("GetAsync" or "GetSnapshotAsync" or "GetStatusAsync" or "CatchUpAsync" or "QueryAsync"
                or "WaitAsync" or "ProcessAsync" or "StepDownAsync" or "DisposeAsync"),
        _ => false,
    });

    /// <summary>Returns the collection, index or database whose local replica an operation reads, or null if the operation is no local read.</summary>
    public static IOperation? GetLocallyRead(IOperation operation)
    {
        var collection = operation switch
        {
            IInvocationOperation { TargetMethod.ContainingType.SpecialType: SpecialType.System_Object } => null,
            // A method that the application adds to its database may read through a transaction, also if another assembly declares it.
            IInvocationOperation { TargetMethod: { ReturnsVoid: false } method } call when !call.Type.IsTask() && (Contains(method) || method.IsUnder("System")) => call.GetReceiver(),
            IPropertyReferenceOperation { Property.Name: not ("StoreId" or "GroupId" or "When" or "Completion" or "Name") } read when Contains(read.Property) => read.Instance,
            IConversionOperation { Parent: IForEachLoopOperation } enumerated => enumerated.Operand,
            _ => null,
        };
        return collection?.Type is { } type && (type.IsOrInherits("Mosaik.Collections.CollectionReader") || type.IsOrInherits("Mosaik.Collections.TableIndex")
            || type.IsOrInherits("Mosaik.Collections.Database")) ? collection : null;
    }
}
