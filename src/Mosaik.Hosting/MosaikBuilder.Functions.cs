using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Functions;
using Mosaik.Postcard;

namespace Mosaik.Hosting;

/// <content>Registers functions.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Registers a <see cref="Caller{TRequest, TResponse}"/> of a function. If several functions have the same types, inject their callers
    /// with the function's name as the service key.
    /// </summary>
    /// <typeparam name="TRequest">The type of the request.</typeparam>
    /// <typeparam name="TResponse">The type of the response.</typeparam>
    /// <param name="function">The function.</param>
    /// <param name="options">The caller's options, or null for the defaults.</param>
    /// <returns>A builder that can add a handler.</returns>
    /// <exception cref="InvalidOperationException">The function was already added.</exception>
    public FunctionBuilder<TRequest, TResponse> AddFunction<TRequest, TResponse>(FunctionDefinition<TRequest, TResponse> function, CallerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(function);
        function.Validate();
        options?.Validate();
        var type = typeof(Caller<TRequest, TResponse>);
        var key = _registration.Key is null ? function.Name : $"{_registration.Key}:{function.Name}";
        var existingKeys = Services.Where(service => service.IsKeyedService && service.ServiceType == type).Select(static service => service.ServiceKey).ToList();
        if (existingKeys.Contains(key))
            throw new InvalidOperationException($"The function '{function.Name}' was added twice. Call AddFunction once, and AddHandler on its result.");
        Services.TryAddKeyedSingleton(key, (provider, _) => _registration.ResolveNetwork(provider).Functions.Caller(function, options));
        Services.AddSingleton(provider => existingKeys.Count == 0
            ? provider.GetRequiredKeyedService<Caller<TRequest, TResponse>>(key)
            : throw new InvalidOperationException($"More than one {type.GetDisplayName()} is registered. Select one with [FromKeyedServices(\"{key}\")]."));
        return new FunctionBuilder<TRequest, TResponse>(this, function);
    }
}
