using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <summary>Lets a state machine publish its results through a transactional outbox.</summary>
public static class ApplyContextExtensions
{
    /// <summary>
    /// Enqueues a job as a part of the command that is being applied. The queue receives the job exactly once, although every member calls
    /// this method, and jobs with the same <see cref="JobOptions.Key"/> run in log order.
    /// </summary>
    /// <remarks>
    /// The method serializes the payload immediately. It has no effect with a context that the application has created itself. Its
    /// exceptions occur on all members, and stop the group unless <c>Apply</c> catches them. So do those of <see cref="JobOptions"/>, which
    /// accepts any <see cref="JobOptions.Key"/>, but restricts its other strings.
    /// </remarks>
    /// <param name="context">The context that <c>Apply</c> has received.</param>
    /// <param name="queue">The name of a queue in <see cref="IJobPublisher.WorkQueues"/>.</param>
    /// <param name="value">The payload, which must have the queue's type, and is limited to 1 MiB when serialized.</param>
    /// <param name="options">The id, ordering key, delay and headers of the job, or null for none.</param>
    /// <exception cref="InvalidOperationException">The state machine has not declared the queue, or <c>Apply</c> has already returned.</exception>
    /// <exception cref="ArgumentException">The payload does not have the queue's type.</exception>
    /// <exception cref="DatumEncodingException">The payload cannot be serialized.</exception>
    /// <exception cref="DatumTooLargeException">The payload is too large.</exception>
    public static void Enqueue(this in ApplyContext context, string queue, object value, JobOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(queue);
        ArgumentNullException.ThrowIfNull(value);
        context.Jobs?.Enqueue(queue, value, options);
    }
}
