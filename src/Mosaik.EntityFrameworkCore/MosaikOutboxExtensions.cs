using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.EntityFrameworkCore.Driver;
using Mosaik.Hosting;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;

namespace Microsoft.EntityFrameworkCore;

/// <summary>A transactional outbox that enqueues jobs together with the changes of a <see cref="DbContext"/>.</summary>
public static class MosaikOutboxExtensions
{
    /// <summary>Forwards the jobs in a database's outbox to the work queues that this node has opened. Every replica may forward.</summary>
    /// <typeparam name="TContext">
    /// A context that is registered for dependency injection, and whose model includes <see cref="AddMosaikOutbox"/>.
    /// </typeparam>
    /// <param name="builder">The node.</param>
    /// <returns>The builder.</returns>
    public static MosaikBuilder AddOutbox<TContext>(this MosaikBuilder builder)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(builder);
        ContextInternals.VerifyVersion();
        var node = builder.Registration;
        if (builder.Services.Any(service => service.ServiceType == typeof(OutboxService<TContext>) && service.ServiceKey == node))
            return builder;
        builder.Services.AddKeyedSingleton(node, (provider, _) => new OutboxService<TContext>(provider, node));
        builder.Services.AddSingleton<IHostedService>(provider => provider.GetRequiredKeyedService<OutboxService<TContext>>(node));
        builder.Services.AddSingleton<IDbContextOptionsConfiguration<TContext>>(provider => provider.GetRequiredKeyedService<OutboxService<TContext>>(node));
        return builder;
    }

    /// <summary>Adds the tables <c>MosaikOutbox</c> and <c>MosaikOutboxCursors</c> to the model. Create them with a migration.</summary>
    /// <param name="modelBuilder">The argument of <c>OnModelCreating</c>.</param>
    /// <returns>The model builder.</returns>
    public static ModelBuilder AddMosaikOutbox(this ModelBuilder modelBuilder)
    {
        ArgumentNullException.ThrowIfNull(modelBuilder);
        OutboxSchema.Configure(modelBuilder);
        return modelBuilder;
    }

    /// <summary>
    /// Runs a function in a transaction, saves its changes and jobs, and commits. Each attempt has a new context, so a retry neither loses nor
    /// repeats a job. The function runs again after a concurrency conflict (up to 32 attempts), and after a transient failure if the context
    /// has a retrying execution strategy. A failed commit is not retried, because that commit may have succeeded.
    /// </summary>
    /// <typeparam name="TContext">The type of the context.</typeparam>
    /// <param name="contexts">The factory that <c>AddDbContextFactory</c> registers.</param>
    /// <param name="transaction">
    /// Loads, creates and changes entities with the given context, and calls <see cref="Enqueue"/>. To use a generated key in a job, the
    /// function calls <c>SaveChangesAsync</c> first.
    /// </param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still commit.</param>
    /// <returns>A task that completes when the transaction has committed.</returns>
    /// <exception cref="DbUpdateConcurrencyException">Every attempt had a concurrency conflict.</exception>
    public static Task TransactAsync<TContext>(
        this IDbContextFactory<TContext> contexts, Func<TContext, Task> transaction, CancellationToken cancellationToken = default)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return contexts.TransactAsync(RunAsync, cancellationToken);

        async Task<bool> RunAsync(TContext db)
        {
            await transaction(db).ConfigureAwait(false);
            return true;
        }
    }

    /// <inheritdoc cref="TransactAsync{TContext}" path="/summary|/param|/exception"/>
    /// <typeparam name="TContext">The type of the context.</typeparam>
    /// <typeparam name="TResult">The type of the function's result.</typeparam>
    /// <returns>The result of the attempt that has committed.</returns>
    public static Task<TResult> TransactAsync<TContext, TResult>(
        this IDbContextFactory<TContext> contexts, Func<TContext, Task<TResult>> transaction, CancellationToken cancellationToken = default)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(contexts);
        ArgumentNullException.ThrowIfNull(transaction);
        return OutboxTransaction.RunAsync(contexts, transaction, cancellationToken);
    }

    /// <summary>
    /// Adds a job that the next <c>SaveChanges</c> call saves, or else the commit of the context's current transaction. The job is enqueued
    /// exactly once if its transaction commits, and never otherwise. While the queue is unavailable or full, the database keeps the job.
    /// </summary>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="context">The context.</param>
    /// <param name="queue">The work queue.</param>
    /// <param name="value">
    /// The payload, which is serialized immediately. To include a generated key, call <c>SaveChanges</c> first, in the same transaction.
    /// </param>
    /// <param name="options">The options of the job, or null for none. A delay starts at this call.</param>
    /// <exception cref="InvalidOperationException">
    /// The queue's node does not forward the jobs of this context's database. The call also throws while the context
    /// has a new entity whose key the database has yet to generate.
    /// </exception>
    public static void Enqueue<T>(this DbContext context, WorkQueue<T> queue, T value, JobOptions? options = null) =>
        GetWriter(context, queue).Add(context, queue.Driver, value, options, queue.EncodeOutboxJob(value, options));

    /// <summary>
    /// Cancels the job with an id if the transaction commits. The cancellation is saved like a job of <see cref="Enqueue"/>, and reaches the
    /// queue shortly after the commit. A job that has started by then may still complete.
    /// </summary>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="context">The context.</param>
    /// <param name="queue">The work queue.</param>
    /// <param name="id">The job's <see cref="JobOptions.Id"/>. An unknown or finished job is ignored.</param>
    /// <exception cref="InvalidOperationException">The queue's node does not forward the jobs of this context's database.</exception>
    public static void Cancel<T>(this DbContext context, WorkQueue<T> queue, string id) =>
        GetWriter(context, queue).Add(context, queue.Driver, value: null, new() { Id = id }, JobDriver.EncodeCancellation(id));

    private static OutboxWriter GetWriter<T>(DbContext context, WorkQueue<T> queue)
    {
        ArgumentNullException.ThrowIfNull(context);
        ArgumentNullException.ThrowIfNull(queue);
        var interceptors = context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>()?.Interceptors;
        return interceptors?.OfType<OutboxWriter>().FirstOrDefault(candidate => candidate.ForwardsTo(queue.Driver))
            ?? throw new InvalidOperationException(
                $"Nothing would forward this job to the work queue \"{queue.Name}\". Call AddOutbox<{context.GetType().Name}>() on the queue's node, "
                + "and create the context with the DbContextOptions from dependency injection.");
    }
}
