using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Tables.Driver.Databases;

namespace Mosaik.Collections;

// Transactions that take effect once per job. Each leaves an expiring row in the table $jobs.
public abstract partial class Database
{
    private static readonly TimeSpan DefaultJobRecordLifetime = TimeSpan.FromDays(7);

    // The steps that each attempt of a job has started or committed.
    private readonly ConditionalWeakTable<object, ConcurrentDictionary<string, bool>> _jobSteps = [];

    private BookkeepingTable JobRecords => field ??= new(this, BookkeepingTable.Jobs);

    /// <summary>
    /// Runs a transaction that takes effect exactly once for a job, although the job can run again after a crash or a retry. The transaction also
    /// records the job in the table <c>$jobs</c>. Each consumer group has its own records.
    /// </summary>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="job">The job that the handler has received.</param>
    /// <param name="transaction">The function, as for <see cref="TransactAsync(Action{DatabaseTransaction}, CancellationToken)"/>.</param>
    /// <param name="step">A name that distinguishes several transactions of one job. Null (the default) is the job's only transaction.</param>
    /// <param name="lifetime">How long the record is kept, which must cover all retries of the job. Null (the default) means seven days.</param>
    /// <param name="cancellationToken">Cancels the wait and further attempts. An attempt that is in flight may still be applied.</param>
    /// <returns>True if this call has committed the transaction, and false if an earlier attempt of the job had.</returns>
    /// <exception cref="InvalidOperationException">This attempt of the job has already used the step.</exception>
    /// <inheritdoc cref="TransactAsync(Action{DatabaseTransaction}, CancellationToken)" path="/exception"/>
    public async ValueTask<bool> TransactOnceAsync<T>(
        Job<T> job, Action<DatabaseTransaction> transaction, string? step = null, TimeSpan? lifetime = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(job);
        ArgumentNullException.ThrowIfNull(transaction);
        var recordLifetime = lifetime ?? DefaultJobRecordLifetime;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(recordLifetime, TimeSpan.Zero, nameof(lifetime));
        step ??= "";

        // A second transaction of the same step would be skipped as if it were a repetition. The job of a unit test has no attempts.
        var steps = _jobSteps.GetOrCreateValue((object?)job.Execution ?? job);
        if (!steps.TryAdd(step, value: true))
        {
            return job.Execution is null ? false : throw new InvalidOperationException(
                "This attempt of the job has already called TransactOnceAsync with the same step. Nothing was written. "
                + "Give each transaction of a job its own step, such as the key of the item that it processes.");
        }

        try
        {
            if (job is { Execution: null, Number: 0 }) // only the object identifies such a job
            {
                await TransactAsync(transaction, cancellationToken).ConfigureAwait(false);
                return true;
            }

            var records = await JobRecords.OpenAsync(cancellationToken).ConfigureAwait(false);
            var identity = (job.Execution?.ComputeJobIdentity() ?? UniqueId.Zero).Derive($"step {step}");
            var key = FormattableString.Invariant($"{job.Number}/{Convert.ToHexStringLower(identity.ToByteArray(), 0, 8)}");
            return await TransactAsync(context =>
            {
                if (context.ContainsKey(records, key))
                    return false;
                transaction(context);
                context.Set(records, key, "", recordLifetime);
                return true;
            }, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            steps.TryRemove(step, out _); // the handler may repeat a call that has failed
            throw;
        }
    }
}
