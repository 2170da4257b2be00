namespace Mosaik.Quotas.Driver;

/// <summary>
/// Reports the calls that bypass a transaction while its function runs on this thread. A direct read is not validated, and a direct write is
/// repeated with each attempt.
/// </summary>
internal static class TransactionGuard
{
    /// <summary>The function that runs on this thread, or null.</summary>
    [field: ThreadStatic]
    public static IGuardedFunction? Running { get; set; }

    /// <summary>Reports a read of the transaction's own group. Other collections, such as settings, can only be read directly.</summary>
    public static void CheckRead(GroupQuota group)
    {
        if (Running is { } function && function.Group == group)
            function.OnDirectRead();
    }

    /// <summary>Reports a write or a nested transaction in any group of the same node.</summary>
    public static void CheckWrite(GroupQuota group)
    {
        if (Running is { } function && function.Group.IsOnSameNode(group))
            function.OnDirectWrite();
    }

    /// <summary>Reports a write that a node sends as a client, without a replica of the group.</summary>
    public static void CheckWrite(NodeBudget node)
    {
        if (Running is { } function && function.Group.IsOnNodeOf(node))
            function.OnDirectWrite();
    }
}

/// <summary>The running function of a transaction. It refuses a call by throwing.</summary>
internal interface IGuardedFunction
{
    /// <summary>The quota that identifies the transaction's group and its node.</summary>
    GroupQuota Group { get; }

    void OnDirectRead();

    void OnDirectWrite();
}
