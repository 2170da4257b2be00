namespace Mosaik.Tables.Protocol;

/// <summary>One call of <c>TransactAsync</c>, with all its attempts, as the <see cref="SchedulerCore"/> sees it.</summary>
/// <param name="function">The application's function, or null if there is none.</param>
internal class ScheduledTransaction(Delegate? function)
{
    public Delegate? Function => function;

    public TransactionPhase Phase { get; set; }

    /// <summary>How often the transaction was rejected, has yielded or was deferred.</summary>
    public uint Conflicts { get; set; }

    /// <summary>The last attempt that was rejected or has yielded, and the key on which that attempt has lost.</summary>
    public (Proposal Proposal, byte[] Key)? LostAttempt { get; set; }

    public Pause? Pause { get; set; }

    public TransactionQueue? Queue { get; set; }

    public LinkedListNode<ScheduledTransaction> Node => field ??= new(this);

    /// <summary>Whether later writes of the node wait for the transaction, because it has joined the turn queue before its first run.</summary>
    public bool IsDeferred { get; set; }

    public bool HasRun { get; set; }

    public bool IsUnchainable { get; set; }

    /// <summary>The <see cref="TransactionChain.Obstacle"/> that has last kept the transaction out of a chain, or null.</summary>
    public byte[]? Obstacle { get; set; }
}

internal enum TransactionPhase
{
    Waiting,
    Running, // includes the commit of the attempt
    Probing, // a deferred transaction runs before its turn, only to reveal its reads
    Chained, // the head of its queue runs or commits the transaction
    Settled, // a chain has determined the outcome
}

/// <summary>The transactions of one node that wait for a key or for the node's turn, oldest first.</summary>
internal sealed class TransactionQueue(byte[] key) : LinkedList<ScheduledTransaction>
{
    public byte[] Key => key;

    /// <summary>Whether a chain of this queue has no outcome yet. The chain blocks the queue even if its head is canceled.</summary>
    public bool HasChain { get; set; }
}

/// <summary>A wait for other transactions, until those transactions have finished or a time has come.</summary>
internal sealed class Pause(TimeSpan until)
{
    public TimeSpan Until => until;

    public bool IsFinished { get; set; }

    public bool HoldsWrites { get; set; }

    public List<ScheduledTransaction> Transactions => field ??= [];
}
